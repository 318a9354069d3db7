// Reads JetStream's answer to a publish by searching its text. The outbox and MQTT get one for each message, and parsing
// JSON would cost them as much as all else. Pure functions; `stream` points into the text, and keeps its escapes.
#pragma once
#include <cstdint>
#include <optional>
#include <string_view>

#include "protocol/jetstream/api_errors.h"

namespace pipit::js {

// What the text does not have is empty, 0 or false.
struct PubAckText {
  std::string_view stream;
  std::optional<ApiError> error;
  uint64_t seq = 0;
  bool is_duplicate = false;  // the stream had the message before, at `seq`
};
PubAckText scan_pub_ack(std::string_view text);

}  // namespace pipit::js
