// Properties of MQTT 5: named values that most packets can carry.
#pragma once
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "protocol/mqtt/packet.h"

namespace pipit::proto::mqtt {

enum class Property : uint8_t {
  payload_format = 0x01,
  message_expiry = 0x02,
  content_type = 0x03,
  response_topic = 0x08,
  correlation_data = 0x09,
  subscription_id = 0x0b,
  session_expiry = 0x11,
  assigned_client_id = 0x12,
  server_keep_alive = 0x13,
  authentication_method = 0x15,
  authentication_data = 0x16,
  request_problem_info = 0x17,
  will_delay = 0x18,
  request_response_info = 0x19,
  response_info = 0x1a,
  server_reference = 0x1c,
  reason_string = 0x1f,
  receive_maximum = 0x21,
  topic_alias_maximum = 0x22,
  topic_alias = 0x23,
  maximum_qos = 0x24,
  retain_available = 0x25,
  user_property = 0x26,
  maximum_packet_size = 0x27,
  wildcards_available = 0x28,
  subscription_ids_available = 0x29,
  shared_subscriptions_available = 0x2a,
};

// Where properties appear: in a packet of that type, or in the will of a CONNECT.
enum class PropertyPlace : uint8_t {
  connect,
  will,
  publish,
  subscribe,
  acknowledgement,
  disconnect,
  auth
};

// The properties that clients send. Strings are views into the packet.
struct Properties {
  bool has(Property property) const { return (seen >> static_cast<unsigned>(property) & 1U) != 0; }
  void forget(Property property) { seen &= ~(uint64_t{1} << static_cast<unsigned>(property)); }

  uint64_t seen = 0;  // a bit for each Property
  uint32_t message_expiry = 0, session_expiry = 0, will_delay = 0,
           maximum_packet_size = 0;  // seconds, bytes
  uint32_t subscription_id = 0;
  uint16_t receive_maximum = 0, topic_alias_maximum = 0, topic_alias = 0;
  uint8_t payload_format = 0, request_problem_info = 1, request_response_info = 0;
  std::string_view content_type, response_topic, correlation_data, authentication_method,
      authentication_data, reason_string;
  std::vector<std::pair<std::string_view, std::string_view>> user;
};

// Reads the length-prefixed properties from `in`. The errors are malformed_packet and
// protocol_error.
Reason read_properties(Fields& in, PropertyPlace place, Properties& out);

}  // namespace pipit::proto::mqtt
