// The packets that the server sends, as bytes.
#pragma once
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "protocol/mqtt/packet.h"
#include "protocol/mqtt/properties.h"

namespace pipit::proto::mqtt {

// Gathers properties. The whole block, with its length in front, is appended by append_to().
class PropertyWriter {
 public:
  void byte(Property property, uint8_t value);
  void two_bytes(Property property, uint16_t value);
  void four_bytes(Property property, uint32_t value);
  void number(Property property, uint32_t value);
  // Adds a string or binary property, truncated to 65,535 bytes.
  void text(Property property, std::string_view value);
  void user(std::string_view name, std::string_view value);

  bool empty() const { return block_.empty(); }
  void append_to(std::string& out) const;

 private:
  void id(Property property);
  std::string block_;
};

void append_number(std::string& out, uint32_t value);       // a variable byte integer
void append_text(std::string& out, std::string_view text);  // with its length in front
// Returns `body`, preceded by the fixed header.
std::string packet(Packet type, uint8_t flags, std::string_view body);

// `properties` are sent to clients of version 5 only. `reason` becomes the code of the client's version.
std::string connack(Version version, bool session_present, Reason reason,
                    const PropertyWriter& properties);
// PUBACK, PUBREC, PUBREL, PUBCOMP. The reason is sent with version 5.
std::string acknowledgement(Packet type, Version version, uint16_t packet_id, Reason reason);
// SUBACK and UNSUBACK. Before version 5 every error is 0x80, and UNSUBACK has no reasons.
std::string suback(Packet type, Version version, uint16_t packet_id,
                   std::span<const Reason> reasons);
// Only for clients of version 5.
std::string disconnect(Reason reason);

// The first bytes of a PUBLISH, up to its topic.
struct PublishHead {
  static constexpr size_t kMaxSize = 1 + 4 + 2;  // fixed header and the length of the topic
  char bytes[kMaxSize];
  size_t size = 0;
};
// `rest_size` is the number of bytes after the topic.
PublishHead publish_head(uint8_t qos, bool retain, bool duplicate, size_t topic_size,
                         size_t rest_size);

}  // namespace pipit::proto::mqtt
