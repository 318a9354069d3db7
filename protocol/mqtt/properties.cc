#include "protocol/mqtt/properties.h"

#include <algorithm>
#include <iterator>

namespace pipit::proto::mqtt {
namespace {

enum class Kind : uint8_t { byte, two, four, number, text, binary, pair };

constexpr uint8_t in(PropertyPlace place) {
  return static_cast<uint8_t>(1U << static_cast<unsigned>(place));
}
template <class... Rest>
constexpr uint8_t in(PropertyPlace place, Rest... rest) {
  return static_cast<uint8_t>(in(place) | in(rest...));
}

struct Rule {
  Property property;
  Kind kind;
  uint8_t places;
};

using enum PropertyPlace;
constexpr Rule kRules[] = {
    {Property::payload_format, Kind::byte, in(publish, will)},
    {Property::message_expiry, Kind::four, in(publish, will)},
    {Property::content_type, Kind::text, in(publish, will)},
    {Property::response_topic, Kind::text, in(publish, will)},
    {Property::correlation_data, Kind::binary, in(publish, will)},
    {Property::subscription_id, Kind::number, in(subscribe)},
    {Property::session_expiry, Kind::four, in(connect, disconnect)},
    {Property::authentication_method, Kind::text, in(connect, auth)},
    {Property::authentication_data, Kind::binary, in(connect, auth)},
    {Property::request_problem_info, Kind::byte, in(connect)},
    {Property::will_delay, Kind::four, in(will)},
    {Property::request_response_info, Kind::byte, in(connect)},
    {Property::reason_string, Kind::text, in(acknowledgement, disconnect, auth)},
    {Property::receive_maximum, Kind::two, in(connect)},
    {Property::topic_alias_maximum, Kind::two, in(connect)},
    {Property::topic_alias, Kind::two, in(publish)},
    {Property::user_property, Kind::pair,
     in(connect, will, publish, subscribe, acknowledgement, disconnect, auth)},
    {Property::maximum_packet_size, Kind::four, in(connect)},
};

// More than any client needs. Each property takes memory while its packet is handled.
constexpr size_t kMaxUserProperties = 1024;

void set_number(Properties& out, Property property, uint32_t value) {
  switch (property) {
    case Property::payload_format:
      out.payload_format = static_cast<uint8_t>(value);
      break;
    case Property::message_expiry:
      out.message_expiry = value;
      break;
    case Property::subscription_id:
      out.subscription_id = value;
      break;
    case Property::session_expiry:
      out.session_expiry = value;
      break;
    case Property::request_problem_info:
      out.request_problem_info = static_cast<uint8_t>(value);
      break;
    case Property::will_delay:
      out.will_delay = value;
      break;
    case Property::request_response_info:
      out.request_response_info = static_cast<uint8_t>(value);
      break;
    case Property::receive_maximum:
      out.receive_maximum = static_cast<uint16_t>(value);
      break;
    case Property::topic_alias_maximum:
      out.topic_alias_maximum = static_cast<uint16_t>(value);
      break;
    case Property::topic_alias:
      out.topic_alias = static_cast<uint16_t>(value);
      break;
    case Property::maximum_packet_size:
      out.maximum_packet_size = value;
      break;
    default:
      break;
  }
}

void set_text(Properties& out, Property property, std::string_view value) {
  switch (property) {
    case Property::content_type:
      out.content_type = value;
      break;
    case Property::response_topic:
      out.response_topic = value;
      break;
    case Property::correlation_data:
      out.correlation_data = value;
      break;
    case Property::authentication_method:
      out.authentication_method = value;
      break;
    case Property::authentication_data:
      out.authentication_data = value;
      break;
    case Property::reason_string:
      out.reason_string = value;
      break;
    default:
      break;
  }
}

// Values that are valid numbers and forbidden for their property.
bool is_forbidden(Property property, uint32_t value) {
  switch (property) {
    case Property::subscription_id:
    case Property::receive_maximum:
    case Property::maximum_packet_size:
      return value == 0;
    case Property::payload_format:
    case Property::request_problem_info:
    case Property::request_response_info:
      return value > 1;
    default:
      return false;
  }
}

}  // namespace

Reason read_properties(Fields& in_packet, PropertyPlace place, Properties& out) {
  Fields in_block(in_packet.take(in_packet.number()));
  if (!in_packet.ok()) return Reason::malformed_packet;
  while (!in_block.at_end()) {
    const auto property = static_cast<Property>(in_block.number());
    const auto* const rule = std::ranges::find(kRules, property, &Rule::property);
    if (rule == std::end(kRules) || (rule->places & in(place)) == 0)
      return Reason::malformed_packet;
    if (rule->kind == Kind::pair) {
      const std::string_view name = in_block.text(), value = in_block.text();
      if (!in_block.ok() || out.user.size() == kMaxUserProperties) return Reason::malformed_packet;
      out.user.emplace_back(name, value);
      out.seen |= uint64_t{1} << static_cast<unsigned>(property);
      continue;
    }
    if (out.has(property)) return Reason::protocol_error;
    out.seen |= uint64_t{1} << static_cast<unsigned>(property);
    if (rule->kind == Kind::text || rule->kind == Kind::binary) {
      set_text(out, property, rule->kind == Kind::text ? in_block.text() : in_block.binary());
    } else {
      const uint32_t value = rule->kind == Kind::byte   ? in_block.byte()
                             : rule->kind == Kind::two  ? in_block.two_bytes()
                             : rule->kind == Kind::four ? in_block.four_bytes()
                                                        : in_block.number();
      if (in_block.ok() && is_forbidden(property, value)) return Reason::protocol_error;
      set_number(out, property, value);
    }
    if (!in_block.ok()) return Reason::malformed_packet;
  }
  return Reason::success;
}

}  // namespace pipit::proto::mqtt
