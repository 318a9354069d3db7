// The page /metrics: the metrics of prometheus-nats-exporter, with the same names and labels, and
// metrics that only Pipit has, whose names begin with "pipit_".
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "server/parts/monitor/metric_writer.h"
#include "server/parts/monitor/monitor_json.h"
#include "server/parts/monitor/monitor_query.h"
#include "server/parts/monitor/stream_reports.h"

namespace pipit {

inline constexpr std::string_view kPrometheusText = "text/plain; version=0.0.4; charset=utf-8";

// [the reactor that serves monitoring] The text without its end, which StreamReports::finish_metrics() adds. `query.prefix` replaces the
// beginning of the exporter's names, like its option -prefix. `query.connections` adds metrics of single connections, at most
// `query.limit`.
void write_metrics(PageText& page, MonitorInput& in, const MonitorQuery& query);
// [any thread] Writes a complete page with only these health warnings. It is used while a reactor
// is unresponsive.
void write_hang_metrics(PageText& page, const Broker& broker,
                        const std::vector<HealthReason>& reasons);

// The metrics of JetStream as a whole.
void write_jetstream_metrics(MetricWriter& out, const MonitorInput& in, const MonitorQuery& query);
// The name prefix and the common labels of JetStream's metrics.
std::string_view jetstream_system(const MonitorQuery& query);
std::string jetstream_labels(const Broker& broker);

}  // namespace pipit
