// What health, metrics and the page show of the fronts (server/parts/fronts/). Any thread.
#pragma once
#include <string_view>
#include <vector>

#include "protocol/json_writer.h"
#include "server/monitor/health_reasons.h"
#include "server/monitor/metric_writer.h"

namespace pipit {

struct Broker;

// Adds the troubles of the fronts: with `failing` those for which /healthz answers with an error, else the others.
void judge_fronts(const Broker& broker, bool failing, std::vector<HealthReason>& reasons);
// Writes the member "fronts" of /overviewz: this server and all others that it has heard of, for each account.
void write_fronts(proto::JsonWriter& json, const Broker& broker);
void write_front_metrics(MetricWriter& out, std::string_view labels, const Broker& broker);

}  // namespace pipit
