#include "server/parts/monitor/metrics.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "protocol/document_writer.h"
#include "protocol/rfc3339.h"
#include "protocol/to_size.h"
#include "server/broker/broker.h"
#include "server/parts/monitor/hang_watch.h"
#include "server/parts/monitor/health.h"
#include "server/parts/monitor/health_reasons.h"
#include "server/parts/monitor/monitor_accounts.h"
#include "server/parts/monitor/monitor_fronts.h"
#include "server/parts/monitor/overview.h"
#include "server/parts/monitor/status_sources.h"

namespace pipit {
namespace {

// Text fields become metrics with the label `value`. Time fields also export their time in
// milliseconds.
constexpr std::array<std::string_view, 6> kTextMetrics = {"server_id", "server_name", "version",
                                                          "domain",    "leader",      "name"};
constexpr std::array<std::string_view, 2> kTimeMetrics = {"start", "config_load_time"};

template <size_t N>
bool is_one_of(const std::array<std::string_view, N>& names, std::string_view name) {
  return std::find(names.begin(), names.end(), name) != names.end();
}

// Turns the numbers of a monitoring page into metrics. Members of objects within it are named after
// all objects that contain them. Arrays and booleans are left out.
class PageMetrics final : public proto::DocumentWriter {
 public:
  PageMetrics(MetricWriter& out, std::string_view system, std::string_view page,
              std::string_view labels)
      : out_(out), system_(system), page_(page), labels_(labels) {}

  PageMetrics& begin_object() override {
    objects_.push_back(name_);
    return *this;
  }
  PageMetrics& end_object() override {
    objects_.pop_back();
    return *this;
  }
  PageMetrics& begin_array() override {
    ++open_arrays_;
    return *this;
  }
  PageMetrics& end_array() override {
    --open_arrays_;
    return *this;
  }
  PageMetrics& key(std::string_view name) override {
    key_ = name;
    name_ = joined(objects_.back(), name);
    return *this;
  }
  PageMetrics& value(bool) override { return *this; }
  PageMetrics& value(int64_t n) override { return sample(labels_, n); }
  PageMetrics& value(uint64_t n) override { return sample(labels_, n); }
  PageMetrics& value(double d) override { return std::isfinite(d) ? sample(labels_, d) : *this; }
  PageMetrics& value(std::string_view text) override {
    if (is_one_of(kTextMetrics, key_))
      return sample(metric_labels(labels_, {{"value", text}}), uint64_t{1});
    if (!is_one_of(kTimeMetrics, key_)) return *this;
    std::string fault;
    const std::optional<proto::Timestamp> time = proto::parse_rfc3339(text, fault);
    return time ? sample(labels_, time->unix_ns() / kNsPerMs) : *this;
  }

 private:
  template <class Number>
  PageMetrics& sample(std::string_view labels, Number number) {
    if (open_arrays_ > 0) return *this;
    out_.begin(system_, page_, name_, name_);
    out_.sample(labels, number);
    return *this;
  }

  // Builds a name such as "http_req_stats_varz", without slashes and doubled underscores.
  static std::string joined(const std::string& path, std::string_view key) {
    std::string name = path;
    if (!name.empty()) name += '_';
    for (const char c : key) {
      const char next = c == '/' ? '_' : c;
      if (next != '_' || (!name.empty() && name.back() != '_')) name += next;
    }
    return name;
  }

  MetricWriter& out_;
  const std::string_view system_, page_, labels_;
  std::vector<std::string> objects_;  // the metric names of the open objects
  std::string key_, name_;            // the latest key, and its metric name
  int open_arrays_ = 0;
};

void write_account_metrics(MetricWriter& out, std::string_view system, std::string_view labels,
                           const MonitorInput& in) {
  MonitorQuery all;
  all.unused = true;
  const auto accounts = std::make_shared<const std::vector<AccountStats>>(account_stats(in, all));
  const auto write = [&](const char* name,
                         const std::function<uint64_t(const AccountStats&)>& value) {
    out.begin(system, "accstatz", name, name);
    out.samples(accounts->size(),
                [accounts, value, of_server = std::string(labels)](MetricWriter& to, size_t i) {
                  const AccountStats& each = (*accounts)[i];
                  to.sample(metric_labels(of_server, {{"account", each.name},
                                                      {"account_id", each.name},
                                                      {"account_name", each.name_tag}}),
                            value(each));
                });
  };
  constexpr std::array<std::pair<const char*, uint64_t AccountStats::*>, 5> kCounts = {{
      {"current_connections", &AccountStats::connections},
      {"total_connections", &AccountStats::connections},
      {"subscriptions", &AccountStats::subscriptions},
      {"leaf_nodes", &AccountStats::leaf_nodes},
      {"slow_consumers", &AccountStats::slow_consumers},
  }};
  for (const auto& [name, member] : kCounts)
    write(name, [count = member](const AccountStats& each) { return each.*count; });
  constexpr std::array<std::pair<const char*, uint64_t Traffic::*>, 4> kTraffic = {{
      {"sent_messages", &Traffic::out_msgs},
      {"sent_bytes", &Traffic::out_bytes},
      {"received_messages", &Traffic::in_msgs},
      {"received_bytes", &Traffic::in_bytes},
  }};
  for (const auto& [name, member] : kTraffic)
    write(name, [count = member](const AccountStats& each) { return each.traffic.*count; });
  out.page().keep(accounts, accounts->size() * sizeof(AccountStats));
}

// A metric of connections: its name, and its value for a single one.
struct ConnectionMetric {
  const char* name;
  uint64_t (*value)(const ConnectionSnapshot&, int64_t now_ns);
};
constexpr auto kEveryConnection = std::to_array<ConnectionMetric>({
    {"pending_bytes", [](const ConnectionSnapshot& c, int64_t) { return c.pending_bytes; }},
    {"subscriptions", [](const ConnectionSnapshot& c, int64_t) { return c.subscriptions; }},
    {"in_bytes", [](const ConnectionSnapshot& c, int64_t) { return c.traffic.in_bytes; }},
    {"out_bytes", [](const ConnectionSnapshot& c, int64_t) { return c.traffic.out_bytes; }},
    {"in_msgs", [](const ConnectionSnapshot& c, int64_t) { return c.traffic.in_msgs; }},
    {"out_msgs", [](const ConnectionSnapshot& c, int64_t) { return c.traffic.out_msgs; }},
});
uint64_t whole_seconds_in_ms(int64_t ns) {
  return static_cast<uint64_t>(std::max<int64_t>(ns, 0) / kNsPerSecond * 1000);
}
// Only for single connections: round trips in microseconds, all other times in milliseconds.
constexpr auto kSingleConnection = std::to_array<ConnectionMetric>({
    {"rtt",
     [](const ConnectionSnapshot& c, int64_t) { return static_cast<uint64_t>(c.rtt_ns / 1000); }},
    {"start", [](const ConnectionSnapshot& c,
                 int64_t) { return static_cast<uint64_t>(c.start_ns / kNsPerMs); }},
    {"last_activity", [](const ConnectionSnapshot& c,
                         int64_t) { return static_cast<uint64_t>(c.last_activity_ns / kNsPerMs); }},
    {"uptime", [](const ConnectionSnapshot& c,
                  int64_t now) { return whole_seconds_in_ms(now - c.start_ns); }},
    {"idle", [](const ConnectionSnapshot& c,
                int64_t now) { return whole_seconds_in_ms(now - c.last_activity_ns); }},
});

std::string labels_of_connection(std::string_view labels, const MonitorInput& in,
                                 const ConnectionSnapshot& c) {
  const std::string cid = std::to_string(c.cid), port = std::to_string(c.port);
  // /connz omits the name of the global account.
  const std::string_view account = c.account == Accounts::kGlobal ? "" : c.account;
  return metric_labels(labels, {{"cid", cid},
                                {"kind", "Client"},
                                {"type", client_type(c.way)},
                                {"ip", c.ip},
                                {"port", port},
                                {"name", c.name},
                                {"name_tag", in.broker.name_tag(c.account)},
                                {"lang", c.lang},
                                {"version", c.version},
                                {"tls_version", c.tls_version},
                                {"tls_cipher_suite", c.tls_cipher_suite},
                                {"account", account},
                                {"account_id", account}});
}

using LabeledConnections = std::vector<std::pair<std::string, const ConnectionSnapshot*>>;

void write_connection_metrics(MetricWriter& out, std::string_view system, std::string_view labels,
                              const MonitorInput& in, const MonitorQuery& query) {
  ConnectionSnapshot sum;
  uint64_t connections = 0, dropped = 0, unheard = 0, violations = 0;
  const auto single = std::make_shared<LabeledConnections>();
  for (const ReactorSnapshot& reactor : in.reactors) {
    connections += reactor.connections;
    dropped += reactor.dropped_msgs;
    unheard += reactor.unheard_msgs;
    violations += reactor.permission_violations;
    sum.traffic += reactor.open_traffic;
    sum.pending_bytes += reactor.open_pending_bytes;
    sum.subscriptions += reactor.open_subscriptions;
    for (const ConnectionSnapshot& c : reactor.open) {
      if (single->size() == to_size(query.limit)) break;
      single->emplace_back(labels_of_connection(labels, in, c), &c);
    }
  }
  for (const char* const name : {"num_connections", "total"}) {
    out.begin(system, "connz", name, name);
    out.sample(labels, connections);
  }
  out.begin("pipit", "clients", "dropped_messages",
            "Messages that `slow_consumer` has dropped for clients that read too slowly",
            MetricType::counter);
  out.sample(labels, dropped);
  out.begin("pipit", "clients", "unheard_messages",
            "Messages of clients that no subscription or stream matched", MetricType::counter);
  out.sample(labels, unheard);
  out.begin("pipit", "clients", "permission_violations",
            "Publishes and subscriptions that permissions did not allow", MetricType::counter);
  out.sample(labels, violations);
  out.begin(system, "connz", "offset", "offset");
  out.sample(labels, uint64_t{0});
  out.begin(system, "connz", "limit", "limit");
  out.sample(labels, query.limit);
  const auto write_single = [&](const ConnectionMetric& metric) {
    out.samples(single->size(), [single, metric, now_ns = in.now_ns](MetricWriter& to, size_t i) {
      to.sample((*single)[i].first, metric.value(*(*single)[i].second, now_ns));
    });
  };
  for (const ConnectionMetric& metric : kEveryConnection) {
    out.begin(system, "connz", metric.name, metric.name);
    out.sample(labels, metric.value(sum, in.now_ns));
    write_single(metric);
  }
  if (single->empty()) return;
  for (const ConnectionMetric& metric : kSingleConnection) {
    out.begin(system, "connz", metric.name, metric.name);
    write_single(metric);
  }
  out.page().keep(single, single->size() * single->front().first.size());
}

void write_link_metrics(MetricWriter& out, std::string_view system, std::string_view labels,
                        const MonitorInput& in) {
  // Keyed by labels: two remotes to one hub may have equal labels, and Prometheus rejects duplicate
  // series.
  std::map<std::string, ConnectionSnapshot> links;
  uint64_t total = 0;
  for (const ReactorSnapshot& reactor : in.reactors)
    for (const ConnectionSnapshot& link : reactor.links) {
      ++total;
      ConnectionSnapshot& sum = links[metric_labels(labels, {{"account", link.account},
                                                             {"account_id", link.account},
                                                             {"ip", link.ip},
                                                             {"port", std::to_string(link.port)},
                                                             {"name", link.name}})];
      sum.traffic += link.traffic;
      sum.subscriptions += link.subscriptions;
      sum.rtt_ns = std::max(sum.rtt_ns, link.rtt_ns);
    }
  out.begin(system, "leafz", "conn_nodes_total", "Connections to leaf nodes and hubs");
  out.sample(labels, total);
  if (links.empty()) return;
  const auto listed =
      std::make_shared<const std::vector<std::pair<std::string, ConnectionSnapshot>>>(links.begin(),
                                                                                      links.end());
  const auto write = [&](const char* name, const char* help, auto value) {
    out.begin(system, "leafz", name, help);
    out.samples(listed->size(), [listed, value](MetricWriter& to, size_t i) {
      to.sample((*listed)[i].first, value((*listed)[i].second));
    });
  };
  using Link = const ConnectionSnapshot&;
  write("info", "1 for each connection", [](Link) { return uint64_t{1}; });
  write("conn_rtt", "Round trip in seconds",
        [](Link l) { return static_cast<double>(l.rtt_ns) / 1e9; });
  write("conn_in_msgs", "Messages received", [](Link l) { return l.traffic.in_msgs; });
  write("conn_out_msgs", "Messages sent", [](Link l) { return l.traffic.out_msgs; });
  write("conn_in_bytes", "Bytes received", [](Link l) { return l.traffic.in_bytes; });
  write("conn_out_bytes", "Bytes sent", [](Link l) { return l.traffic.out_bytes; });
  write("conn_subscriptions_total", "Subscriptions of the other server",
        [](Link l) { return l.subscriptions; });
  out.page().keep(listed,
                  listed->size() * (sizeof(ConnectionSnapshot) + listed->front().first.size()));
}

void write_outbox_metrics(MetricWriter& out, std::string_view labels,
                          const std::vector<OutboxInfo>& outboxes) {
  if (outboxes.empty()) return;
  const auto write = [&](const char* name, const char* help, MetricType type,
                         uint64_t OutboxInfo::* value) {
    out.begin("pipit", "outbox", name, help, type);
    for (const OutboxInfo& each : outboxes)
      out.sample(metric_labels(labels, {{"account", each.account}, {"stream_name", each.stream}}),
                 each.*value);
  };
  using enum MetricType;
  write("waiting_messages", "Messages that the hub has not acknowledged", gauge,
        &OutboxInfo::waiting);
  write("waiting_bytes", "Bytes that the hub has not acknowledged", gauge,
        &OutboxInfo::waiting_bytes);
  write("sent_messages_total", "Messages that the hub has acknowledged", counter,
        &OutboxInfo::sent);
  write("repeated_messages_total", "Messages that were sent again although the hub may have them",
        counter, &OutboxInfo::repeated);
  write("refused_messages_total", "Messages that the hub has refused; they are sent again", counter,
        &OutboxInfo::refused);
  write("deleted_messages_total",
        "Messages that max_bytes or max_age has deleted before the hub had them", counter,
        &OutboxInfo::deleted);
}

void write_process_metrics(MetricWriter& out, std::string_view labels,
                           const Overview::Picture& seen) {
  out.begin("pipit", "process", "memory_limit_bytes",
            "Memory of the machine, or the limit of the control group");
  out.sample(labels, seen.mem_limit);
  out.begin("pipit", "process", "open_files", "Open files, connections included");
  out.sample(labels, seen.open_files);
  out.begin("pipit", "process", "open_files_limit", "Maximum number of open files");
  out.sample(labels, seen.open_files_limit);
}

void write_reactor_metrics(MetricWriter& out, std::string_view labels, const MonitorInput& in) {
  uint64_t longest_us = 0;
  for (const ReactorSnapshot& reactor : in.reactors)
    longest_us = std::max(longest_us, reactor.longest_turn_us);
  out.begin("pipit", "reactor", "longest_turn_seconds",
            "Longest event loop iteration in the last one to two minutes; the reactor's clients "
            "wait meanwhile");
  out.sample(labels, static_cast<double>(longest_us) / 1e6);
}

// Writes memory usage by category. The other memory metrics are derived from /varz.
void write_memory_metrics(MetricWriter& out, std::string_view labels, const MemorySnapshot& now) {
  out.begin("pipit", "memory", "bytes", "Memory usage of the server, by category");
  for (size_t i = 0; i < kMemoryKinds; ++i)
    out.sample(metric_labels(labels, {{"kind", name_of(static_cast<MemoryKind>(i))}}),
               now.bytes[i]);
}

void write_health_state(MetricWriter& out, std::string_view labels,
                        const std::vector<HealthReason>& reasons) {
  const bool trouble = std::ranges::any_of(reasons, &HealthReason::is_trouble);
  out.begin("pipit", "health", "state", "0: healthy, 1: needs attention, 2: in trouble");
  out.sample(labels, uint64_t{trouble ? 2U : reasons.empty() ? 0U : 1U});
  if (reasons.empty()) return;
  out.begin("pipit", "health", "reason", "1 for each active health warning");
  for (const HealthReason& reason : reasons)
    out.sample(metric_labels(labels, {{"reason", reason.text},
                                      {"kind", kind_name(reason.kind)},
                                      {"level", reason.is_trouble() ? "trouble" : "attention"},
                                      {"account", reason.account},
                                      {"stream_name", reason.stream},
                                      {"consumer_name", reason.consumer}}),
               uint64_t{1});
}

void write_health_metrics(MetricWriter& out, std::string_view system, std::string_view labels,
                          const StatusSources& status) {
  const Broker& broker = status.broker;
  const bool well = is_healthy(broker);
  out.begin(system, "healthz", "status", "0 if /healthz answers ok, else 1");
  out.sample(labels, uint64_t{well ? 0U : 1U});
  out.begin(system, "healthz", "status_value", "1 if /healthz answers ok, else 0");
  out.sample(metric_labels(labels, {{"value", well ? "ok" : "unavailable"}}),
             uint64_t{well ? 1U : 0U});
  // Warnings that fail /healthz are evaluated now. The others come from the latest sample.
  std::vector<HealthReason> reasons = judge_health(broker);
  if (status.overview != nullptr)
    for (const HealthReason& each : status.overview->latest().reasons)
      if (each.kind > HealthReason::Kind::front_not_ready) reasons.push_back(each);
  for (HealthReason& each : broker.hangs->look().reasons) reasons.push_back(std::move(each));
  write_health_state(out, labels, reasons);
}

void write_certificate_metrics(MetricWriter& out, std::string_view labels,
                               const Listeners& listeners) {
  const std::vector<CertificateExpiry> expiries = listeners.expiries();
  if (expiries.empty()) return;
  const auto earliest = std::ranges::min_element(expiries, {}, &CertificateExpiry::unix_seconds);
  out.begin("pipit", "tls", "earliest_expiry_seconds",
            "Unix time at which the first configured certificate expires");
  out.sample(labels, static_cast<uint64_t>(std::max<int64_t>(earliest->unix_seconds, 0)));
}

}  // namespace

void write_metrics(PageText& page, MonitorInput& in, const MonitorQuery& query) {
  const std::string labels = metric_labels({{"server_id", in.broker.server_id}});
  const std::string_view system = query.prefix.empty() ? "gnatsd" : std::string_view(query.prefix);
  MetricWriter out(page);
  PageMetrics varz(out, system, "varz", labels), subsz(out, system, "subsz", labels);
  write_varz(varz, in);
  write_subsz_counts(subsz, in, {}, 0);
  subsz.end_object();
  write_connection_metrics(out, system, labels, in, query);
  write_account_metrics(out, system, labels, in);
  write_link_metrics(out, system, labels, in);
  if (in.status.outboxes) write_outbox_metrics(out, labels, in.status.outboxes());
  write_front_metrics(out, labels, in.broker);
  write_reactor_metrics(out, labels, in);
  write_memory_metrics(out, labels, in.broker.memory.snapshot());
  write_health_metrics(out, system, labels, in.status);
  write_certificate_metrics(out, labels, in.status.listeners);
  if (in.status.overview != nullptr)
    write_process_metrics(out, labels, in.status.overview->latest());
  write_jetstream_metrics(out, in, query);
}

void write_hang_metrics(PageText& page, const Broker& broker,
                        const std::vector<HealthReason>& reasons) {
  MetricWriter out(page);
  // Omit the state until a stall counts as a hang: the other health reasons are unknown, and 0 would clear their alerts.
  if (!reasons.empty())
    write_health_state(out, metric_labels({{"server_id", broker.server_id}}), reasons);
  out.finish();
}

}  // namespace pipit
