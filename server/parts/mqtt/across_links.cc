#include "server/parts/mqtt/across_links.h"

#include <atomic>
#include <string>

#include "server/broker/endpoint.h"
#include "server/broker/link_id.h"
#include "server/broker/mqtt_subjects.h"
#include "server/broker/reactor.h"
#include "server/config/config_listeners.h"
#include "server/parts/mqtt/message_headers.h"
#include "server/parts/mqtt/own_copy.h"
#include "server/parts/mqtt/records.h"

namespace pipit::mqtt {

bool may_have_links(const Options& options) {
  return !options.leafnodes.remotes.empty() || serves(options, ListenerOptions::Protocol::leaf);
}

uint8_t qos_by_link(const proto::Message& message, uint64_t origin_cid) {
  // Messages of consumers, which have `to`, and retained copies carry the header of their original.
  if ((origin_cid & kOfLink) == 0 || message.header_size == 0 || !message.to.empty() ||
      message.subject.starts_with(kMqttSubjects))
    return 0;
  return qos_in(message.headers()).value_or(0);
}

void send_copies(Reactor& reactor, Endpoint& publisher, const Records& records,
                 std::string_view subject, const proto::Message& message, uint8_t qos,
                 bool retain) {
  if (publisher.account().leaf_links.load(std::memory_order_relaxed) == 0) return;
  const auto send = [&](std::string_view prefix, std::string_view headers) {
    const HeldMessage copy =
        own_copy(std::string(prefix).append(subject), {}, headers, message.body());
    reactor.delivery().publish_to_links(publisher, copy.message, copy.slab);
  };
  if (retain) send(kMqttRetained, records.retained_headers(subject, message, qos));
  if (qos > 0) send(kMqttQueued, stored_headers(message.headers(), message.reply));
}

}  // namespace pipit::mqtt
