// The page /metrics: the metrics of prometheus-nats-exporter, with the same names and labels, and
// metrics that only Pipit has, whose names begin with "pipit_".
#pragma once
#include <functional>
#include <memory>

#include "server/monitor/metric_writer.h"
#include "server/monitor/monitor_jetstream.h"
#include "server/monitor/monitor_json.h"
#include "server/monitor/monitor_query.h"

namespace pipit {

// [the reactor that serves monitoring] The text without its end, which add_stream_metrics() adds. `query.prefix` replaces the
// beginning of the exporter's names, like its option -prefix. `query.connections` adds metrics of single connections, at most
// `query.limit`.
void write_metrics(PageText& page, MonitorInput& in, const MonitorQuery& query);

// The metrics of JetStream as a whole.
void write_jetstream_metrics(MetricWriter& out, const MonitorInput& in, const MonitorQuery& query);

// [the reactor that serves monitoring] Completes `page` by the metrics of each account, stream, consumer, mirror and source.
// These may be many, so another thread collects them. Calls `then` on the reactor, or never if the server stops first.
void add_stream_metrics(Broker& broker, const MonitorQuery& query, ConsumerDetailsRef consumers,
                        int64_t now_ns, const std::shared_ptr<PageText>& page,
                        std::function<void()> then);

}  // namespace pipit
