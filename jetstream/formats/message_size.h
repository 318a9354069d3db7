// Compares a message with its stream's max_msg_size, which does not count the sender's name and the ids that MQTT adds.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "protocol/headers.h"
#include "protocol/jetstream/outbox_copy.h"
#include "protocol/mqtt/message_id.h"
#include "protocol/sender_headers.h"

namespace pipit::js {

// The ids of an MQTT message with QoS 2 do not count. They are recognised by their form,
// so that mirrors, sources and restores accept the message, too. A negative limit is none.
inline bool exceeds_max_msg_size(std::string_view headers, std::string_view payload,
                                 int64_t limit) {
  // A sequence, a dash and a short hash follow the prefix.
  constexpr size_t kMaxIdBytes = kOutboxCopyId.size() + 20 + 1 + 8;
  constexpr std::string_view kRestOfLine = "Nats-Msg-Id: \r\n";
  size_t size = headers.size() + payload.size();
  if (!proto::exceeds_limit(headers, size, limit)) return false;
  if (proto::header_value(headers, proto::mqtt::kIdHeader).value_or("").size() ==
      proto::mqtt::kIdLetters)
    size -= proto::mqtt::kIdLineBytes;
  const std::string_view id = proto::header_value(headers, "Nats-Msg-Id").value_or("");
  if (id.starts_with(kOutboxCopyId) && id.size() <= kMaxIdBytes)
    size -= id.size() + kRestOfLine.size();
  return proto::exceeds_limit(headers, size, limit);
}

}  // namespace pipit::js
