// The headers that a dead letter has besides those of its job (docs/JOBS.md). Pure; any thread.
#pragma once
#include <charconv>
#include <cstdint>
#include <optional>
#include <string_view>
#include <system_error>

#include "protocol/headers.h"

namespace pipit::js::letter {

inline constexpr std::string_view kPrefix = "Pipit-Dead-";
inline constexpr std::string_view kStream = "Pipit-Dead-Stream", kConsumer = "Pipit-Dead-Consumer",
                                  kSequence = "Pipit-Dead-Sequence", kTime = "Pipit-Dead-Time",
                                  kDeliveries = "Pipit-Dead-Deliveries",
                                  kReason = "Pipit-Dead-Reason", kText = "Pipit-Dead-Text",
                                  kMsgId = "Pipit-Dead-Msg-Id", kId = "Pipit-Dead-Id";
// The values of kReason.
inline constexpr std::string_view kMaxDeliver = "max_deliver", kTerminated = "terminated";

// The texts are views into the block; empty: the header is missing.
struct Fields {
  std::string_view stream, consumer, time, reason, text, msg_id, id;
  uint64_t seq = 0, deliveries = 0;
};

// Returns nullopt if these are not the headers of a dead letter.
inline std::optional<Fields> read(std::string_view block) {
  const auto text = [block](std::string_view name) {
    return proto::header_value(block, name).value_or("");
  };
  const auto number = [&text](std::string_view name) {
    const std::string_view digits = text(name);
    uint64_t value = 0;
    const auto [end, status] = std::from_chars(digits.data(), digits.data() + digits.size(), value);
    return status == std::errc() && end == digits.data() + digits.size() ? value : 0;
  };
  const Fields fields{text(kStream), text(kConsumer),   text(kTime),
                      text(kReason), text(kText),       text(kMsgId),
                      text(kId),     number(kSequence), number(kDeliveries)};
  if (fields.stream.empty() || fields.consumer.empty() || fields.seq == 0) return {};
  return fields;
}

}  // namespace pipit::js::letter
