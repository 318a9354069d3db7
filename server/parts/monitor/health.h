// Health: the answers of /healthz, with nats-server's texts, statuses and order of checks. The answer is an error
//
// - in lame duck mode, because new clients should connect to another server;
// - while the store of a nats-server is imported, except for a liveness probe;
// - if a leaf remote has no connection, and the request asks for that;
// - if the requested stream or consumer does not exist;
// - for each reason of health_reasons.h, unless the request is about the server alone.
#pragma once
#include <string>

#include "server/parts/monitor/monitor_query.h"

namespace pipit {

struct Broker;
struct StatusSources;

struct Health {
  int status;  // of HTTP
  std::string json;
};
// [the reactor that serves monitoring]
Health health_of(const StatusSources& sources, const MonitorQuery& query);
// Whether /healthz without parameters answers ok. [any thread]
bool is_healthy(const Broker& broker);

}  // namespace pipit
