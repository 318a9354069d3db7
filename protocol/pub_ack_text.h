// Reads JetStream's answer to a publish by searching its text. The outbox and MQTT get one for each message, and parsing
// JSON would cost them as much as all else. Pure functions; the results point into the text, and escapes stay as they are.
#pragma once
#include <cstdint>
#include <string_view>

namespace pipit::proto {

// What the text does not have is empty, 0 or false.
struct PubAckText {
  std::string_view stream;
  std::string_view error;  // as scan_api_error()
  uint64_t seq = 0;
  bool is_duplicate = false;  // the stream had the message before, at `seq`
};
PubAckText scan_pub_ack(std::string_view text);

// The description of the error in any answer of JetStream; empty: it has no error.
std::string_view scan_api_error(std::string_view text);

}  // namespace pipit::proto
