// The JetStream metrics that a server exports even without JetStream.
#include <cstdint>
#include <string>
#include <string_view>

#include "server/broker/broker.h"
#include "server/parts/monitor/metrics.h"

namespace pipit {

std::string_view jetstream_system(const MonitorQuery& query) {
  return query.prefix.empty() ? "jetstream" : std::string_view(query.prefix);
}

std::string jetstream_labels(const Broker& broker) {
  const std::string server_name = broker.settings()->tcp_info.server_name;
  const JetStreamOptions& jetstream = broker.options.jetstream;
  return metric_labels({{"server_id", broker.server_id},
                        {"server_name", server_name},
                        {"cluster", ""},
                        {"domain", jetstream.enabled ? std::string_view(jetstream.domain) : ""},
                        {"meta_leader", ""},
                        {"is_meta_leader", "true"}});
}

void write_jetstream_metrics(MetricWriter& out, const MonitorInput& in, const MonitorQuery& query) {
  const std::string_view system = jetstream_system(query);
  const StreamReports* const streams = in.broker.streams;
  out.begin(system, "server", "jetstream_disabled", "1 if JetStream is off, else 0");
  out.sample(jetstream_labels(in.broker), uint64_t{streams == nullptr ? 1U : 0U});
  if (streams != nullptr) streams->write_metrics(out, in, query);
}

}  // namespace pipit
