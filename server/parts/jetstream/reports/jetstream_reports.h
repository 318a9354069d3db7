// JetStreamReports: the StreamReports of an open JetStream. Only a build with both parts has this folder.
//
//   monitor_jetstream.cc  /jsz, /varz and /healthz
//   metrics_jetstream.cc  /metrics
//   stream_watch.cc       scans all streams for health and the monitoring page
//   import_reasons.cc     warnings about leftovers of an import
//   damage_reasons.cc     damage on the disk, and copies that fail
#pragma once
#include "server/parts/monitor/stream_reports.h"

namespace pipit {

class JetStreamReports final : public StreamReports {
 public:
  // Both arguments outlive the reactors. JetStream's threads may use `broker` after this object is
  // destroyed.
  JetStreamReports(Broker& broker, js::JetStream& jetstream)
      : broker_(broker), jetstream_(jetstream) {}

  bool has(std::string_view account, std::string_view stream,
           std::string_view consumer) const override;
  std::string refusal(std::string_view endpoint, bool in_system_account) const override;
  void ask_consumers(const MonitorQuery& query,
                     std::function<void(ConsumerDetailsRef)> then) const override;
  void write_aside(std::function<void()> write, std::function<void()> then) const override;
  void write_jsz(PageText& page, const MonitorInput& in, const MonitorQuery& query) const override;
  void write_account_jsz(PageText& page, const MonitorInput& in,
                         const MonitorQuery& query) const override;
  void write_varz(proto::DocumentWriter& json, const MonitorInput& in) const override;
  void write_metrics(MetricWriter& out, const MonitorInput& in,
                     const MonitorQuery& query) const override;
  void finish_metrics(const MonitorQuery& query, ConsumerDetailsRef consumers, int64_t now_ns,
                      const std::shared_ptr<PageText>& page,
                      std::function<void()> then) const override;
  std::shared_ptr<StreamWatch> make_watch() const override;
  void look(const std::shared_ptr<StreamWatch>& watch, StreamsWanted wanted,
            std::function<void(StoreSample)> then) const override;
  std::vector<RunningDiskCall> disk_calls() const override;
  std::optional<Error> store_fault() const override;
  std::vector<StreamOfAccount> unopened_streams() const override;
  void add_import_reasons(std::vector<HealthReason>& reasons) const override;
  void add_fault_reasons(int64_t now_ns, std::vector<HealthReason>& reasons) const override;

 private:
  Broker& broker_;
  js::JetStream& jetstream_;
};

}  // namespace pipit
