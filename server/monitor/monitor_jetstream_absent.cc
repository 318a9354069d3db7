// A build without JetStream: monitoring reports it as disabled, and finds no streams.
#include "protocol/document_writer.h"
#include "protocol/json_writer.h"
#include "protocol/rfc3339.h"
#include "server/broker/broker.h"
#include "server/monitor/import_reasons.h"
#include "server/monitor/metrics.h"
#include "server/monitor/monitor_jetstream.h"
#include "server/monitor/stream_survey.h"

namespace pipit {

void write_jsz(PageText& page, const MonitorInput& in, const MonitorQuery&) {
  proto::JsonWriter w(page.text(), in.indented);
  w.begin_object()
      .field("server_id", in.broker.server_id)
      .field("now", proto::format_unix_ns(in.now_ns));
  w.field("disabled", true).end_object();
}

void write_account_jsz(PageText& page, const MonitorInput&, const MonitorQuery&) {
  page.text() = "{}";
}

void write_jetstream_varz(proto::DocumentWriter& json, const MonitorInput&) {
  json.begin_object().end_object();
}

void write_jetstream_metrics(MetricWriter&, const MonitorInput&, const MonitorQuery&) {}
void add_stream_metrics(Broker&, const MonitorQuery&, ConsumerDetailsRef, int64_t,
                        const std::shared_ptr<PageText>& page, std::function<void()> then) {
  MetricWriter(*page).finish();
  then();
}

void ask_consumers(const Broker&, const MonitorQuery&,
                   std::function<void(ConsumerDetailsRef)> then) {
  then(nullptr);
}

std::shared_ptr<StreamWatch> make_stream_watch(int64_t) { return nullptr; }
void look_at_streams(Broker&, const std::shared_ptr<StreamWatch>&, StreamsWanted,
                     std::function<void(StoreFigures)> then) {
  then({});
}

void judge_imported_copies(const Broker&, std::vector<HealthReason>&) {}
std::optional<Error> store_fault(const Broker&) { return {}; }
std::vector<StreamOfAccount> unopened_streams(const Broker&) { return {}; }

}  // namespace pipit
