// Compares a message with its stream's max_msg_size, which does not count the sender's name and the id that MQTT adds.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "protocol/headers.h"
#include "protocol/jetstream/outbox_copy.h"
#include "protocol/sender_headers.h"

namespace pipit::js {

// The id is recognised by its form, so that mirrors, sources and restores accept the message, too. A negative limit is none.
inline bool exceeds_max_msg_size(std::string_view headers, std::string_view payload,
                                 int64_t limit) {
  // A sequence, a dash and a short hash follow the prefix.
  constexpr size_t kMaxIdBytes = kOutboxCopyId.size() + 20 + 1 + 8;
  constexpr std::string_view kRestOfLine = "Nats-Msg-Id: \r\n";
  const size_t size = headers.size() + payload.size();
  if (!proto::exceeds_limit(headers, size, limit)) return false;
  const std::string_view id = proto::header_value(headers, "Nats-Msg-Id").value_or("");
  return !id.starts_with(kOutboxCopyId) || id.size() > kMaxIdBytes ||
         proto::exceeds_limit(headers, size - id.size() - kRestOfLine.size(), limit);
}

}  // namespace pipit::js
