// The bodies of the monitoring endpoints, with nats-server's field names and order.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "protocol/document_writer.h"
#include "server/broker/stats.h"
#include "server/parts/monitor/monitor_query.h"
#include "server/parts/monitor/page_text.h"

namespace pipit {

struct Broker;
struct StatusSources;
struct ConsumerDetails;  // stream_reports.h

struct MonitorInput {
  const Broker& broker;
  StatusSources& status;
  std::vector<ReactorSnapshot> reactors;
  int64_t now_ns = 0;                                          // since the Unix epoch
  std::shared_ptr<const ConsumerDetails> consumers = nullptr;  // of jsz, if it asks for them
  bool indented = false;                                       // for people
  size_t left_out = 0;  // entries of the list that lie beyond the limit of the query
};

// The member "memory": the limit, and what holds how much.
void write_memory(proto::DocumentWriter& w, const Broker& broker);
// An object that divides `all` connections into clients and leaf nodes.
void write_by_kind(proto::DocumentWriter& w, uint64_t all, uint64_t links);
void write_varz(proto::DocumentWriter& w, const MonitorInput& in);
// `page` refers to `in`.
void write_connz(PageText& page, const MonitorInput& in, const MonitorQuery& query);
void write_subsz(PageText& page, const MonitorInput& in, const MonitorQuery& query);
// The object of /subsz without its list and its end. `total`: the length of that list.
void write_subsz_counts(proto::DocumentWriter& w, const MonitorInput& in, const MonitorQuery& query,
                        size_t total);

// For each part of a list of open connections while it is collected: adds to `kept` what `query` may show of `found`, and
// removes from `kept` what has fallen beyond its limit. Returns how many entries were removed.
size_t add_to_connz(std::vector<ConnectionSnapshot>& kept, std::vector<ConnectionSnapshot> found,
                    const MonitorQuery& query);
// The same for subscriptions. They are all kept in one connection.
size_t add_to_subsz(std::vector<ConnectionSnapshot>& kept, std::vector<ConnectionSnapshot> found,
                    const MonitorQuery& query);

// 1y2d3h4m5s, units of leading zeros dropped.
std::string uptime_text(int64_t ns);

}  // namespace pipit
