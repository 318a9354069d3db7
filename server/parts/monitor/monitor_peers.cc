#include "server/parts/monitor/monitor_peers.h"

#include <vector>

#include "protocol/go_duration.h"
#include "protocol/json_writer.h"
#include "protocol/rfc3339.h"
#include "server/broker/broker.h"
#include "server/broker/link_id.h"
#include "server/parts/monitor/status_sources.h"

namespace pipit {

std::string routez_json(const MonitorInput& in) {
  std::string out;
  proto::JsonWriter w(out, in.indented);
  w.begin_object().field("server_id", in.broker.server_id);
  w.field("server_name", in.broker.settings()->tcp_info.server_name);
  w.field("now", proto::format_unix_ns(in.now_ns)).field("num_routes", 0);
  w.key("routes").begin_array().end_array().end_object();
  return out;
}

std::string gatewayz_json(const MonitorInput& in) {
  std::string out;
  proto::JsonWriter w(out, in.indented);
  w.begin_object().field("server_id", in.broker.server_id);
  w.field("now", proto::format_unix_ns(in.now_ns));
  w.key("outbound_gateways").begin_object().end_object();
  w.key("inbound_gateways").begin_object().end_object().end_object();
  return out;
}

namespace {

// Only the subscriptions are rendered lazily. The other fields are small compared with a link's
// memory.
void write_leaf(PageText& page, proto::JsonWriter& w, const ConnectionSnapshot& link,
                bool with_subscriptions) {
  w.begin_object().field("id", shown_number(link.cid)).field("name", link.name);
  w.field("is_spoke", (link.cid & kOfHub) != 0);
  if (link.is_isolated) w.field("is_isolated", true);
  w.field("account", link.account);
  w.field("ip", link.ip).field("port", uint32_t{link.port});
  w.field("rtt", proto::format_go_duration(link.rtt_ns / 1000 * 1000));
  w.field("in_msgs", link.traffic.in_msgs).field("out_msgs", link.traffic.out_msgs);
  w.field("in_bytes", link.traffic.in_bytes).field("out_bytes", link.traffic.out_bytes);
  if (link.dropped_msgs > 0) w.field("too_large_msgs", link.dropped_msgs);
  w.field("subscriptions", link.subscriptions);
  if (with_subscriptions && !link.subscriptions_list.empty()) {
    w.key("subscriptions_list").begin_array();
    page.add_items(w, link.subscriptions_list.size(), [&link](proto::JsonWriter& json, size_t i) {
      json.value(link.subscriptions_list[i].subject);
    });
    w.end_array();
  }
  w.field("compression", link.compression.empty() ? "off" : link.compression);
  if (link.by_websocket) w.field("websocket", true);
  if (!link.proxy.empty()) w.key("proxy").begin_object().field("key", link.proxy).end_object();
  w.end_object();
}

void write_outboxes(proto::JsonWriter& w, const StatusSources& status) {
  const std::vector<OutboxInfo> outboxes =
      status.outboxes ? status.outboxes() : std::vector<OutboxInfo>();
  if (outboxes.empty()) return;
  w.key("outboxes").begin_array();
  for (const OutboxInfo& outbox : outboxes) {
    w.begin_object().field("stream", outbox.stream).field("account", outbox.account);
    w.field("messages", outbox.waiting)
        .field("bytes", outbox.waiting_bytes)
        .field("sent", outbox.sent);
    w.field("repeated", outbox.repeated).field("refused", outbox.refused);
    w.field("deleted", outbox.deleted);
    if (!outbox.fault.empty()) w.field("error", outbox.fault);
    w.field_if_set("warning", outbox.warning);
    w.end_object();
  }
  w.end_array();
}

}  // namespace

void write_leafz(PageText& page, const MonitorInput& in, const MonitorQuery& query) {
  std::vector<const ConnectionSnapshot*> links;
  for (const ReactorSnapshot& reactor : in.reactors)
    for (const ConnectionSnapshot& link : reactor.links)
      if (query.account.empty() || query.account == link.account) links.push_back(&link);
  proto::JsonWriter w(page.text(), in.indented);
  w.begin_object().field("server_id", in.broker.server_id);
  w.field("now", proto::format_unix_ns(in.now_ns)).field("leafnodes", links.size());
  w.key("leafs").begin_array();
  for (const ConnectionSnapshot* const link : links) write_leaf(page, w, *link, query.subs);
  w.end_array();
  write_outboxes(w, in.status);
  w.end_object();
}

}  // namespace pipit
