// Reads a publish acknowledgement by searching its text. The outbox and MQTT get one for each
// message, and a JSON parser would double their cost. Pure functions; names point into the text,
// and keep their escapes.
#pragma once
#include <cstdint>
#include <optional>
#include <string_view>

#include "protocol/jetstream/api_errors.h"

namespace pipit::js {

// Missing members are empty, 0 or false.
struct PubAckText {
  std::string_view stream;
  std::optional<ApiError> error;
  uint64_t seq = 0;
  bool is_duplicate = false;  // the stream had the message before, at `seq`
};
PubAckText scan_pub_ack(std::string_view text);
// The JetStream domain of the stream; empty if it has none, or the text is an error.
std::string_view scan_pub_ack_domain(std::string_view text);

// A stream's report on the progress of a fast batch. scan_pub_ack() finds the error and the stream's name, if there are any.
struct BatchProgress {
  enum class Kind : uint8_t {
    none,   // the text is not a progress report
    ack,    // the first `count` messages are stored
    gap,    // the stream stores no message after the first `count`
    error,  // the stream has refused a message
    end,    // the batch has ended, and exactly its first `count` messages are stored
  };
  Kind kind = Kind::none;
  uint64_t count = 0;
};
BatchProgress scan_batch_progress(std::string_view text);

}  // namespace pipit::js
