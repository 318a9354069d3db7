// /routez, /gatewayz and /leafz, as a server without routes, gateways and leaf nodes answers them. The
// Prometheus exporter of the NATS project's Helm chart asks for them always.
#pragma once
#include <string>

#include "server/monitor/monitor_json.h"

namespace pipit {

std::string routez_json(const MonitorInput& in);
std::string gatewayz_json(const MonitorInput& in);
// `page` refers to `in`.
void write_leafz(PageText& page, const MonitorInput& in, const MonitorQuery& query);

}  // namespace pipit
