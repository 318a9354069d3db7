// The packets that clients send, as plain values. Texts are views of the packet.
//
// Each read_...() function parses the bytes after the fixed header. It returns Reason::success, or
// the reason for closing the connection.
#pragma once
#include <cstdint>
#include <string_view>
#include <vector>

#include "protocol/mqtt/packet.h"
#include "protocol/mqtt/properties.h"

namespace pipit::proto::mqtt {

struct Will {
  std::string_view topic, payload;
  uint8_t qos = 0;
  bool retain = false;
  Properties properties;
};

struct ConnectPacket {
  Version version = Version::v311;
  bool is_bridge = false;  // Mosquitto's try_private: the highest bit of level 3 or 4
  bool clean_start = false;
  bool has_will = false, has_user = false, has_password = false;
  uint16_t keep_alive = 0;  // seconds; 0: none
  std::string_view client_id, user, password;
  Will will;
  Properties properties;
};

// After Reason::unsupported_version, `out.version` may hold an unknown value.
Reason read_connect(std::string_view body, ConnectPacket& out);

struct PublishPacket {
  std::string_view topic, payload;
  uint16_t packet_id = 0;
  uint8_t qos = 0;
  bool retain = false, duplicate = false;
  Properties properties;  // only in version 5
};

// `flags` come from the fixed header. Only the topic's encoding is validated.
Reason read_publish(uint8_t flags, std::string_view body, Version version, PublishPacket& out);

// PUBACK, PUBREC, PUBREL, PUBCOMP.
struct Acknowledgement {
  uint16_t packet_id = 0;
  Reason reason = Reason::success;
};
Reason read_acknowledgement(std::string_view body, Version version, Acknowledgement& out);

struct RequestedFilter {
  std::string_view filter;
  uint8_t qos = 0;
  bool no_local = false, retain_as_published = false;
  uint8_t retain_handling =
      0;  // 0: send retained messages, 1: only for a new subscription, 2: do not
};
struct SubscribePacket {
  uint16_t packet_id = 0;
  std::vector<RequestedFilter> filters;
  Properties properties;
};
Reason read_subscribe(std::string_view body, Version version, SubscribePacket& out);

struct UnsubscribePacket {
  uint16_t packet_id = 0;
  std::vector<std::string_view> filters;
};
Reason read_unsubscribe(std::string_view body, Version version, UnsubscribePacket& out);

struct DisconnectPacket {
  Reason reason = Reason::success;
  Properties properties;
};
Reason read_disconnect(std::string_view body, Version version, DisconnectPacket& out);

}  // namespace pipit::proto::mqtt
