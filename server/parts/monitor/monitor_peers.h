// /routez, /gatewayz and /leafz. Pipit has no routes or gateways, but the Prometheus exporter of
// the NATS Helm chart always requests these pages.
#pragma once
#include <string>

#include "server/parts/monitor/monitor_json.h"

namespace pipit {

std::string routez_json(const MonitorInput& in);
std::string gatewayz_json(const MonitorInput& in);
// `page` keeps references into `in`.
void write_leafz(PageText& page, const MonitorInput& in, const MonitorQuery& query);

}  // namespace pipit
