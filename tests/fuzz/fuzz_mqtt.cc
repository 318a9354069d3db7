// MQTT packets from strangers: whatever they hold, reading them crashes nobody, and names keep their meaning.

#include <string>

#include "protocol/mqtt/packets.h"
#include "protocol/mqtt/topics.h"
#include "protocol/subject.h"
#include "tests/fuzz/require.h"

namespace {

namespace packets = pipit::proto::mqtt;

void use_mqtt_names(std::string_view name, bool is_filter = false) {
  // The reader lets a tab or line break pass only in a filter, so no topic has one.
  const bool may_be_topic = !is_filter || name.find_first_of("\t\n\v\f\r") == name.npos;
  if (may_be_topic && packets::is_valid_topic(name)) {
    const std::string subject = packets::subject_of_topic(name);
    require(pipit::proto::is_valid_literal(subject));
    require(packets::topic_of_subject(subject) == name);
  }
  if (packets::is_valid_filter(name))
    require(pipit::proto::is_valid_subject(packets::pattern_of_filter(name)));
}

void use_mqtt_body(const packets::Frame& frame, std::string_view body, packets::Version version) {
  packets::ConnectPacket connect;
  packets::PublishPacket publish;
  packets::SubscribePacket subscribe;
  packets::UnsubscribePacket unsubscribe;
  packets::Acknowledgement acknowledgement;
  packets::DisconnectPacket disconnect;
  switch (frame.type) {
    case packets::Packet::connect:
      if (packets::read_connect(body, connect) == packets::Reason::success && connect.has_will)
        use_mqtt_names(connect.will.topic);
      return;
    case packets::Packet::publish:
      if (packets::read_publish(frame.flags, body, version, publish) == packets::Reason::success)
        use_mqtt_names(publish.topic);
      return;
    case packets::Packet::subscribe:
      if (packets::read_subscribe(body, version, subscribe) == packets::Reason::success)
        for (const packets::RequestedFilter& filter : subscribe.filters)
          use_mqtt_names(filter.filter, true);
      return;
    case packets::Packet::unsubscribe:
      (void)packets::read_unsubscribe(body, version, unsubscribe);
      return;
    case packets::Packet::disconnect:
      (void)packets::read_disconnect(body, version, disconnect);
      return;
    default:
      (void)packets::read_acknowledgement(body, version, acknowledgement);
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view whole(reinterpret_cast<const char*>(data), size);
  for (const packets::Version version : {packets::Version::v311, packets::Version::v5}) {
    std::string_view rest = whole;
    packets::Frame frame;
    while (packets::read_frame(rest, frame) == packets::Framing::known &&
           frame.size() <= rest.size()) {
      use_mqtt_body(frame, rest.substr(frame.header_size, frame.body_size), version);
      rest.remove_prefix(frame.size());
    }
  }
  return 0;
}
