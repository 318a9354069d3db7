#include "protocol/mqtt/packets.h"

#include <algorithm>
#include <string>

namespace pipit::proto::mqtt {
namespace {

constexpr uint8_t kMaxQos = 2;

// The flags of a CONNECT packet.
constexpr uint8_t kReserved = 0x01, kCleanStart = 0x02, kHasWill = 0x04, kWillRetain = 0x20,
                  kHasPassword = 0x40, kHasUser = 0x80;
constexpr uint8_t kWillBits = 0x38;  // the will's QoS and RETAIN

Reason read_will(Fields& in, uint8_t flags, Version version, Will& out) {
  out.qos = flags >> 3 & 3;
  out.retain = (flags & kWillRetain) != 0;
  if (out.qos > kMaxQos) return Reason::malformed_packet;
  if (version == Version::v5)
    if (const Reason why = read_properties(in, PropertyPlace::will, out.properties);
        why != Reason::success)
      return why;
  out.topic = in.text();
  out.payload = in.binary();
  return in.ok() ? Reason::success : Reason::malformed_packet;
}

// Reads the optional reason code and properties at the end of a packet.
Reason read_rest(Fields& in, PropertyPlace place, Reason& reason, Properties& properties) {
  if (in.at_end()) return Reason::success;
  reason = static_cast<Reason>(in.byte());
  if (in.at_end()) return Reason::success;
  const Reason why = read_properties(in, place, properties);
  if (why != Reason::success) return why;
  return in.at_end() ? Reason::success : Reason::malformed_packet;
}

// Like Fields::text(), but accepts tabs and line breaks. They are typing mistakes, which should not
// close the connection.
std::string_view read_filter(Fields& in) {
  const std::string_view filter = in.binary();
  std::string plain(filter);
  std::ranges::replace_if(plain, [](char c) { return c >= '\t' && c <= '\r'; }, ' ');
  if (!is_text(plain)) in.fail();
  return filter;
}

}  // namespace

Reason read_connect(std::string_view body, ConnectPacket& out) {
  Fields in(body);
  const std::string_view protocol = in.text();
  uint8_t level = in.byte();
  if (!in.ok()) return Reason::malformed_packet;
  out.is_bridge = level == 0x83 || level == 0x84;
  if (out.is_bridge) level &= 0x7f;
  out.version = static_cast<Version>(level);
  const bool known =
      protocol == "MQTT" ? level == 4 || level == 5 : protocol == "MQIsdp" && level == 3;
  if (!known)
    return protocol == "MQTT" || protocol == "MQIsdp" ? Reason::unsupported_version
                                                      : Reason::malformed_packet;
  const uint8_t flags = in.byte();
  out.clean_start = (flags & kCleanStart) != 0;
  out.has_will = (flags & kHasWill) != 0;
  out.has_user = (flags & kHasUser) != 0;
  out.has_password = (flags & kHasPassword) != 0;
  // Version 3.1 ignores unused bits. Later versions require them to be zero.
  const bool is_v31 = out.version == Version::v31;
  if (!is_v31 && (flags & (out.has_will ? kReserved : kReserved | kWillBits)) != 0)
    return Reason::malformed_packet;
  out.keep_alive = in.two_bytes();
  if (out.version == Version::v5)
    if (const Reason why = read_properties(in, PropertyPlace::connect, out.properties);
        why != Reason::success)
      return why;
  out.client_id = in.text();
  if (!in.ok()) return Reason::malformed_packet;
  if (out.has_will)
    if (const Reason why = read_will(in, flags, out.version, out.will); why != Reason::success)
      return why;
  // In version 3.1 the length of the packet takes precedence over these two flags.
  if (is_v31 && in.at_end()) out.has_user = false;
  if (out.has_user) out.user = in.text();
  if (is_v31 && in.at_end()) out.has_password = false;
  if (out.has_password) out.password = in.binary();
  if (out.has_password && !out.has_user && out.version != Version::v5)
    return Reason::malformed_packet;
  return in.ok() && in.at_end() ? Reason::success : Reason::malformed_packet;
}

Reason read_publish(uint8_t flags, std::string_view body, Version version, PublishPacket& out) {
  Fields in(body);
  out.retain = (flags & 1) != 0;
  out.qos = flags >> 1 & 3;
  out.duplicate = (flags & 8) != 0;
  if (out.qos > kMaxQos) return Reason::malformed_packet;
  out.topic = in.text();
  if (out.qos > 0) {
    out.packet_id = in.two_bytes();
    if (in.ok() && out.packet_id == 0) return Reason::protocol_error;
  }
  if (!in.ok()) return Reason::malformed_packet;
  if (version == Version::v5)
    if (const Reason why = read_properties(in, PropertyPlace::publish, out.properties);
        why != Reason::success)
      return why;
  out.payload = in.rest();
  return Reason::success;
}

Reason read_acknowledgement(std::string_view body, Version version, Acknowledgement& out) {
  Fields in(body);
  out.packet_id = in.two_bytes();
  if (!in.ok()) return Reason::malformed_packet;
  if (out.packet_id == 0) return Reason::protocol_error;
  if (version != Version::v5) return in.at_end() ? Reason::success : Reason::malformed_packet;
  Properties ignored;
  return read_rest(in, PropertyPlace::acknowledgement, out.reason, ignored);
}

Reason read_subscribe(std::string_view body, Version version, SubscribePacket& out) {
  Fields in(body);
  out.packet_id = in.two_bytes();
  if (in.ok() && out.packet_id == 0) return Reason::protocol_error;
  if (version == Version::v5)
    if (const Reason why = read_properties(in, PropertyPlace::subscribe, out.properties);
        why != Reason::success)
      return why;
  if (in.at_end()) return Reason::protocol_error;
  while (!in.at_end()) {
    RequestedFilter filter;
    filter.filter = read_filter(in);
    const uint8_t options = in.byte();
    if (!in.ok()) return Reason::malformed_packet;
    filter.qos = options & 3;
    if (filter.qos > kMaxQos) return Reason::malformed_packet;
    if (version == Version::v5) {
      filter.no_local = (options & 4) != 0;
      filter.retain_as_published = (options & 8) != 0;
      filter.retain_handling = options >> 4 & 3;
      if (filter.retain_handling > 2) return Reason::protocol_error;
      if ((options & 0xc0) != 0) return Reason::malformed_packet;
    } else if (version == Version::v311 && (options & 0xfc) != 0) {
      return Reason::malformed_packet;
    }
    out.filters.push_back(filter);
  }
  return Reason::success;
}

Reason read_unsubscribe(std::string_view body, Version version, UnsubscribePacket& out) {
  Fields in(body);
  out.packet_id = in.two_bytes();
  if (in.ok() && out.packet_id == 0) return Reason::protocol_error;
  Properties ignored;
  if (version == Version::v5)
    if (const Reason why = read_properties(in, PropertyPlace::subscribe, ignored);
        why != Reason::success)
      return why;
  if (in.at_end()) return Reason::protocol_error;
  while (!in.at_end()) {
    out.filters.push_back(read_filter(in));
    if (!in.ok()) return Reason::malformed_packet;
  }
  return Reason::success;
}

Reason read_disconnect(std::string_view body, Version version, DisconnectPacket& out) {
  if (version != Version::v5) return body.empty() ? Reason::success : Reason::malformed_packet;
  Fields in(body);
  return read_rest(in, PropertyPlace::disconnect, out.reason, out.properties);
}

}  // namespace pipit::proto::mqtt
