// Reports on front-end servers (server/parts/fronts/) for health, metrics and the monitoring page.
// Any thread.
#pragma once
#include <string_view>
#include <vector>

#include "protocol/json_writer.h"
#include "server/parts/monitor/health_reasons.h"
#include "server/parts/monitor/metric_writer.h"

namespace pipit {

struct Broker;

// Appends the warnings that fail /healthz if `failing` is true, and the other warnings otherwise.
void judge_fronts(const Broker& broker, bool failing, std::vector<HealthReason>& reasons);
// Writes "fronts" of /overviewz: this server and all known front-end servers, for each account.
void write_fronts(proto::JsonWriter& json, const Broker& broker);
void write_front_metrics(MetricWriter& out, std::string_view labels, const Broker& broker);

}  // namespace pipit
