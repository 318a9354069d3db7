// StatusSources: everything that the monitoring pages and the system account report on. The server owns one, and fills it
// before the reactors run. After that it is used on reactor 0 only, except for `outboxes`.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "pipit/leafnodes.h"
#include "server/broker/broker.h"
#include "server/broker/interfaces/session_reports.h"
#include "server/ingress/listener.h"
#include "server/parts/monitor/cpu_meter.h"

namespace pipit {

class Overview;
class StandbyPort;

struct StatusSources {
  Broker& broker;
  const Listeners& listeners;
  const mqtt::SessionReports* mqtt = nullptr;  // null: MQTT is off
  Overview* overview = nullptr;  // null if the server has neither a monitoring port nor a log
  StandbyPort* standby_port = nullptr;
  // Returns a sentence for each remote of `leafnodes` that has no connection.
  std::function<std::vector<std::string>()> lost_remotes = nullptr;
  std::function<std::vector<LeafnodeInfo>()> unconnected_remotes =
      nullptr;  // the same, with details
  std::function<std::vector<OutboxInfo>()> outboxes = nullptr;
  std::function<size_t()> other_servers = nullptr;        // counts the servers that send statistics
  int monitor_port = 0;                                   // 0: there is none
  std::map<std::string, uint64_t> monitor_requests = {};  // the number of requests for each path
  CpuMeter cpu{broker.started.ns(), used_cpu_ns()};
};

}  // namespace pipit
