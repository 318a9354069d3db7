// The bodies of the monitoring endpoints, with nats-server's field names and order.
#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "protocol/document_writer.h"
#include "server/broker/stats.h"
#include "server/monitor/monitor_query.h"

namespace pipit {

struct Broker;
struct StatusSources;
struct ConsumerDetails;  // monitor_jetstream.h

struct MonitorInput {
  const Broker& broker;
  StatusSources& status;
  std::vector<ReactorSnapshot> reactors;
  int64_t now_ns = 0;                                          // since the Unix epoch
  std::shared_ptr<const ConsumerDetails> consumers = nullptr;  // of jsz, if it asks for them
  bool indented = false;                                       // for people
};

void write_varz(proto::DocumentWriter& w, const MonitorInput& in);
std::string connz_json(MonitorInput& in, const MonitorQuery& query);
void write_subsz(proto::DocumentWriter& w, const MonitorInput& in, const MonitorQuery& query);

// 1y2d3h4m5s, units of leading zeros dropped.
std::string uptime_text(int64_t ns);

}  // namespace pipit
