// MQTT packets: their types, the fixed header in front of each, and the fields inside. Versions 5, 3.1.1 and 3.1.
//
// A packet is one byte (type and flags), the length of the rest in one to four bytes, and the rest.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace pipit::proto::mqtt {

enum class Packet : uint8_t {
  connect = 1,
  connack,
  publish,
  puback,
  pubrec,
  pubrel,
  pubcomp,
  subscribe,
  suback,
  unsubscribe,
  unsuback,
  pingreq,
  pingresp,
  disconnect,
  auth,
};

// The protocol level in CONNECT.
enum class Version : uint8_t { v31 = 3, v311 = 4, v5 = 5 };

// Reason codes of MQTT 5. Older versions have their own codes in CONNACK and SUBACK: see writer.h.
enum class Reason : uint8_t {
  success = 0,  // also: granted QoS 0, and a normal DISCONNECT
  granted_qos1 = 1,
  granted_qos2 = 2,
  disconnect_with_will = 4,
  no_matching_subscribers = 0x10,
  no_subscription_existed = 0x11,
  unspecified_error = 0x80,
  malformed_packet = 0x81,
  protocol_error = 0x82,
  implementation_error = 0x83,
  unsupported_version = 0x84,
  invalid_client_id = 0x85,
  bad_user_or_password = 0x86,
  not_authorized = 0x87,
  server_unavailable = 0x88,
  server_busy = 0x89,
  server_shutting_down = 0x8b,
  bad_authentication_method = 0x8c,
  keep_alive_timeout = 0x8d,
  session_taken_over = 0x8e,
  invalid_topic_filter = 0x8f,
  invalid_topic_name = 0x90,
  packet_id_not_found = 0x92,
  receive_maximum_exceeded = 0x93,
  invalid_topic_alias = 0x94,
  packet_too_large = 0x95,
  quota_exceeded = 0x97,
  administrative_action = 0x98,
  payload_format_invalid = 0x99,
  unsupported_qos = 0x9b,
};
constexpr bool is_error(Reason reason) { return static_cast<uint8_t>(reason) >= 0x80; }

struct Frame {
  Packet type = Packet::connect;
  uint8_t flags = 0;       // the lower four bits of the first byte
  size_t header_size = 0;  // the size of the fixed header
  size_t body_size = 0;
  size_t size() const { return header_size + body_size; }
};

enum class Framing : uint8_t { need_more, known, malformed };

// Reads the fixed header at the front of `bytes`. The body may not have arrived yet. Malformed: a length of more than
// four bytes, a type that does not exist, or flags that the type does not have. Version 3.1 reserves no flags.
Framing read_frame(std::string_view bytes, Frame& out, Version version = Version::v311);

// Reads the fields of a packet in order. After an error, every field is zero or empty.
class Fields {
 public:
  explicit Fields(std::string_view bytes) : rest_(bytes) {}

  uint8_t byte();
  uint16_t two_bytes();
  uint32_t four_bytes();
  uint32_t number();          // a variable byte integer
  std::string_view binary();  // length-prefixed bytes
  std::string_view text();    // length-prefixed UTF-8 without NUL
  // The next `size` bytes.
  std::string_view take(size_t size);

  bool ok() const { return ok_; }
  bool at_end() const { return rest_.empty(); }
  std::string_view rest() const { return rest_; }
  void fail() {
    ok_ = false;
    rest_ = {};
  }

 private:
  std::string_view rest_;
  bool ok_ = true;
};

// The maximum sizes of a string or binary value, and of a packet without its fixed header.
inline constexpr size_t kMaxText = 0xffff, kMaxBody = (size_t{1} << 28) - 1;

// UTF-8 that every client accepts: valid, without control characters and noncharacters (MQTT 5, 1.5.4).
bool is_text(std::string_view bytes);

}  // namespace pipit::proto::mqtt
