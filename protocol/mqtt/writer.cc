#include "protocol/mqtt/writer.h"

#include <algorithm>

namespace pipit::proto::mqtt {
namespace {

void append_two_bytes(std::string& out, uint16_t value) {
  out.push_back(static_cast<char>(value >> 8));
  out.push_back(static_cast<char>(value));
}

// The code that CONNACK has in versions 3.1 and 3.1.1.
uint8_t old_connect_code(Reason reason) {
  switch (reason) {
    case Reason::success:
      return 0;
    case Reason::unsupported_version:
      return 1;
    case Reason::invalid_client_id:
      return 2;
    case Reason::bad_user_or_password:
      return 4;
    case Reason::not_authorized:
      return 5;
    case Reason::unsupported_qos:
      return 0x10;  // nats-server's own code
    default:
      return 3;  // the server is unavailable
  }
}

}  // namespace

void append_number(std::string& out, uint32_t value) {
  do {
    const uint32_t low = value & 0x7f;
    value >>= 7;
    out.push_back(static_cast<char>(low | (value != 0 ? 0x80U : 0U)));
  } while (value != 0);
}

void append_text(std::string& out, std::string_view text) {
  const std::string_view cut = text.substr(0, kMaxText);
  append_two_bytes(out, static_cast<uint16_t>(cut.size()));
  out.append(cut);
}

void PropertyWriter::id(Property property) { block_.push_back(static_cast<char>(property)); }
void PropertyWriter::byte(Property property, uint8_t value) {
  id(property);
  block_.push_back(static_cast<char>(value));
}
void PropertyWriter::two_bytes(Property property, uint16_t value) {
  id(property);
  append_two_bytes(block_, value);
}
void PropertyWriter::four_bytes(Property property, uint32_t value) {
  id(property);
  append_two_bytes(block_, static_cast<uint16_t>(value >> 16));
  append_two_bytes(block_, static_cast<uint16_t>(value));
}
void PropertyWriter::number(Property property, uint32_t value) {
  id(property);
  append_number(block_, value);
}
void PropertyWriter::text(Property property, std::string_view value) {
  id(property);
  append_text(block_, value);
}
void PropertyWriter::user(std::string_view name, std::string_view value) {
  id(Property::user_property);
  append_text(block_, name);
  append_text(block_, value);
}
void PropertyWriter::append_to(std::string& out) const {
  append_number(out, static_cast<uint32_t>(block_.size()));
  out.append(block_);
}

std::string packet(Packet type, uint8_t flags, std::string_view body) {
  std::string out(1, static_cast<char>(static_cast<uint8_t>(type) << 4 | flags));
  append_number(out, static_cast<uint32_t>(body.size()));
  return out.append(body);
}

std::string connack(Version version, bool session_present, Reason reason,
                    const PropertyWriter& properties) {
  std::string body(1, session_present ? '\1' : '\0');
  if (version == Version::v5) {
    body.push_back(static_cast<char>(reason));
    properties.append_to(body);
  } else {
    if (version == Version::v31) body[0] = '\0';
    body.push_back(static_cast<char>(old_connect_code(reason)));
  }
  return packet(Packet::connack, 0, body);
}

std::string acknowledgement(Packet type, Version version, uint16_t packet_id, Reason reason) {
  std::string body;
  append_two_bytes(body, packet_id);
  if (version == Version::v5 && reason != Reason::success)
    body.push_back(static_cast<char>(reason));
  return packet(type, type == Packet::pubrel ? 2 : 0, body);
}

std::string suback(Packet type, Version version, uint16_t packet_id,
                   std::span<const Reason> reasons) {
  std::string body;
  append_two_bytes(body, packet_id);
  if (version == Version::v5) PropertyWriter().append_to(body);
  for (const Reason reason : reasons)
    if (version == Version::v5)
      body.push_back(static_cast<char>(reason));
    else if (type == Packet::suback)
      body.push_back(static_cast<char>(is_error(reason) ? Reason::unspecified_error : reason));
  return packet(type, 0, body);
}

std::string disconnect(Reason reason) {
  const char body[] = {static_cast<char>(reason), '\0'};
  return packet(Packet::disconnect, 0, {body, sizeof body});
}

PublishHead publish_head(uint8_t qos, bool retain, bool duplicate, size_t topic_size,
                         size_t rest_size) {
  PublishHead head;
  const auto put = [&head](size_t value) {
    head.bytes[head.size++] = static_cast<char>(static_cast<uint8_t>(value));
  };
  put(static_cast<size_t>(Packet::publish) << 4 | (duplicate ? 8U : 0U) | size_t{qos} << 1 |
      (retain ? 1U : 0U));
  size_t left = 2 + topic_size + rest_size;
  do {
    const size_t low = left & 0x7f;
    left >>= 7;
    put(low | (left != 0 ? 0x80U : 0U));
  } while (left != 0);
  put(topic_size >> 8);
  put(topic_size & 0xff);
  return head;
}

}  // namespace pipit::proto::mqtt
