#include "server/parts/monitor/monitor_statsz.h"

#include <cstdint>
#include <string_view>
#include <thread>

#include "protocol/json_writer.h"
#include "protocol/rfc3339.h"
#include "server/broker/broker.h"
#include "server/files/process_usage.h"
#include "server/parts/monitor/cpu_meter.h"
#include "server/parts/monitor/monitor_accounts.h"
#include "server/parts/monitor/monitor_json.h"
#include "server/parts/monitor/status_sources.h"
#include "server/parts/monitor/stream_reports.h"
#include "transport/platform/clock.h"

namespace pipit {

std::string statsz_json(const MonitorInput& in) {
  const Broker& broker = in.broker;
  Traffic traffic;
  uint64_t connections = 0, slow = 0, slow_links = 0, stale = 0, stalled = 0;
  for (const ReactorSnapshot& reactor : in.reactors) {
    traffic += reactor.traffic;
    connections += reactor.connections;
    slow += reactor.slow_consumers;
    slow_links += reactor.slow_links;
    stale += reactor.stale_connections;
    stalled += reactor.stalled_clients;
  }
  std::string out;
  proto::JsonWriter w(out);
  const auto write_data = [&w](std::string_view name, uint64_t msgs, uint64_t bytes) {
    w.key(name).begin_object().field("msgs", msgs).field("bytes", bytes).end_object();
  };
  w.begin_object().field("start", proto::format_unix_ns(broker.wall_ns(broker.started)));
  w.field("mem", resident_bytes()).field("cores", std::thread::hardware_concurrency());
  w.field("cpu", in.status.cpu.percent(net::monotonic_clock_ns(), used_cpu_ns()))
      .field("connections", connections);
  w.field("total_connections", broker.total_connections.load(std::memory_order_relaxed));
  w.field("active_accounts", count_active_accounts(broker));
  w.field("subscriptions", broker.accounts.subscriptions());
  write_data("sent", traffic.out_msgs, traffic.out_bytes);
  write_data("sent_to_clients", traffic.out_msgs, traffic.out_bytes);
  write_data("received", traffic.in_msgs, traffic.in_bytes);
  write_data("received_from_clients", traffic.in_msgs, traffic.in_bytes);
  w.field("slow_consumers", slow);
  if (slow > 0) write_by_kind(w.key("slow_consumer_stats"), slow, slow_links);
  if (stale > 0) w.field("stale_connections", stale);
  if (stale > 0) write_by_kind(w.key("stale_connection_stats"), stale, 0);
  if (stalled > 0) w.field("stalled_clients", stalled);
  w.field("active_servers", 1 + in.status.other_servers());
  if (broker.streams != nullptr) {
    w.key("jetstream");
    broker.streams->write_varz(w, in);
  }
  w.field("gomaxprocs", broker.reactors.size()).end_object();
  return out;
}

}  // namespace pipit
