#include "server/monitor/monitor_page.h"

#include <cstddef>
#include <initializer_list>
#include <memory>
#include <utility>
#include <vector>

#include "protocol/json_writer.h"
#include "protocol/quote.h"
#include "protocol/rfc3339.h"
#include "protocol/subject.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/broker/reactor_snapshots.h"
#include "server/buffers/budget/limit_sizes.h"
#include "server/monitor/metrics.h"
#include "server/monitor/monitor_accounts.h"
#include "server/monitor/monitor_json.h"
#include "server/monitor/monitor_peers.h"
#include "server/monitor/monitor_statsz.h"
#include "server/monitor/status_sources.h"
#include "server/monitor/stream_reports.h"

namespace pipit {
namespace {

void write_disabled_jsz(std::string& out, const MonitorInput& in) {
  proto::JsonWriter w(out, in.indented);
  const auto zeros = [&w](std::initializer_list<const char*> names) {
    for (const char* const name : names) w.field(name, 0);
  };
  w.begin_object();
  zeros({"memory", "storage", "reserved_memory", "reserved_storage", "accounts", "ha_assets"});
  w.key("api").begin_object();
  zeros({"level", "total", "errors"});
  w.end_object();
  w.field("server_id", in.broker.server_id).field("now", proto::format_unix_ns(in.now_ns));
  w.field("disabled", true).key("config").begin_object();
  zeros({"max_memory", "max_storage"});
  w.end_object();
  zeros({"streams", "consumers", "messages", "bytes", "total"});
  w.end_object();
}

void write_page(PageText& text, MonitorPage page, MonitorInput& in, const MonitorQuery& query) {
  std::string& out = text.text();
  switch (page) {
    case MonitorPage::connz:
      return write_connz(text, in, query);
    case MonitorPage::subsz:
      return write_subsz(text, in, query);
    case MonitorPage::jsz:
      if (in.broker.streams == nullptr) return write_disabled_jsz(out, in);
      return in.broker.streams->write_jsz(text, in, query);
    case MonitorPage::account_jsz:
      if (in.broker.streams == nullptr) return void(out = "{}");
      return in.broker.streams->write_account_jsz(text, in, query);
    case MonitorPage::metrics:
      return write_metrics(text, in, query);
    case MonitorPage::accountz:
      return write_accountz(text, in, query);
    case MonitorPage::accstatz:
      return write_accstatz(text, in, query);
    case MonitorPage::routez:
      return void(out = routez_json(in));
    case MonitorPage::gatewayz:
      return void(out = gatewayz_json(in));
    case MonitorPage::leafz:
      return write_leafz(text, in, query);
    case MonitorPage::statsz:
      return void(out = statsz_json(in));
    case MonitorPage::account_info:
      return void(out = account_info_json(in, query));
    case MonitorPage::account_conns:
      return void(out = account_conns_json(in, query));
    case MonitorPage::varz:
    case MonitorPage::healthz:  // answered without the reactors
      break;
  }
  proto::JsonWriter json(out, in.indented);
  write_varz(json, in);
}

SnapshotRequest snapshots_for(MonitorPage page, const MonitorQuery& query) {
  SnapshotRequest request;
  if (page == MonitorPage::connz) {
    request.open = request.links = query.state != ConnState::closed;
    request.closed = query.state != ConnState::open;
    request.subscriptions = query.subs || query.subs_detail || query.filters_subjects();
  } else if (page == MonitorPage::subsz) {
    request.open = request.subscriptions = query.subs;
  } else if (page == MonitorPage::leafz) {
    request.links = true;
    request.subscriptions = query.subs;
  } else if (page == MonitorPage::metrics) {
    request.sums = request.links = true;
    request.open = query.connections;
  }
  return request;
}

// A page on its way. One reactor after the other uses it.
struct PageRequest {
  MonitorPage page;
  MonitorQuery query;
  std::function<void(std::shared_ptr<PageText>)> then;
  std::shared_ptr<MonitorInput> in;
};
using PageRequestRef = std::shared_ptr<const PageRequest>;

// [reactor 0]
void finish_page(Broker& broker, const PageRequestRef& request) {
  MonitorInput& in = *request->in;
  in.now_ns = broker.wall_ns(broker.reactors[0]->now());
  const auto text = std::make_shared<PageText>();
  if (in.consumers != nullptr && request->page != MonitorPage::metrics)  // /jsz lists streams
    return broker.streams->write_aside(
        [request, text] { write_page(*text, request->page, *request->in, request->query); },
        [request, text] { request->then(text); });
  write_page(*text, request->page, in, request->query);
  size_t bytes = 0;
  for (const ReactorSnapshot& reactor : in.reactors)
    for (const auto* const list : {&reactor.open, &reactor.closed, &reactor.links})
      for (const ConnectionSnapshot& connection : *list) bytes += connection.bytes();
  text->keep(request->in, bytes);
  if (request->page != MonitorPage::metrics) return request->then(text);
  if (broker.streams == nullptr) {
    MetricWriter(*text).finish();
    return request->then(text);
  }
  broker.streams->finish_metrics(request->query, in.consumers, in.now_ns, text,
                                 [request, text] { request->then(text); });
}

// As collect_snapshots(), but of the open connections it keeps only those that the page may show.
void collect_list(Broker& broker, const PageRequestRef& request, size_t index) {
  if (index == broker.reactors.size())
    return void(
        broker.reactors[0]->mailbox().post([&broker, request] { finish_page(broker, request); }));
  broker.reactors[index]->mailbox().post([&broker, request, index] {
    constexpr size_t kSlotsOfAPart = 1;  // a client may have very many subscriptions
    const Reactor& reactor = *broker.reactors[index];
    const SnapshotRequest wanted = snapshots_for(request->page, request->query);
    const auto add = request->page == MonitorPage::subsz ? &add_to_subsz : &add_to_connz;
    MonitorInput& in = *request->in;
    ReactorSnapshot& own = in.reactors.emplace_back(reactor.snapshot_of_counters(wanted));
    // One list for all reactors.
    std::vector<ConnectionSnapshot> kept = std::exchange(in.reactors.front().open, {});
    size_t slot = 0;
    do {
      slot = reactor.add_connections(own, wanted, slot, kSlotsOfAPart);
      in.left_out += add(kept, std::exchange(own.open, {}), request->query);
    } while (slot != 0);
    in.reactors.front().open = std::move(kept);
    collect_list(broker, request, index + 1);
  });
}

void collect_page(Broker& broker, const PageRequestRef& request) {
  const SnapshotRequest wanted = snapshots_for(request->page, request->query);
  if (wanted.open) return collect_list(broker, request, 0);
  collect_snapshots(broker, wanted, [&broker, request](std::vector<ReactorSnapshot> snapshots) {
    request->in->reactors = std::move(snapshots);
    finish_page(broker, request);
  });
}

}  // namespace

std::string fault_of_query(const Broker& broker, MonitorPage page, const MonitorQuery& query) {
  if (page == MonitorPage::connz) return fault_of_connz(query);
  if (page == MonitorPage::account_jsz && !account_has_jetstream(broker, query.account))
    return "account " + proto::quoted(query.account) + " not jetstream enabled";
  if (!query.test.empty() && !proto::is_valid_literal(query.test))
    return "invalid test subject, must be valid publish subject: " + query.test;
  const bool of_account = page == MonitorPage::accountz || page == MonitorPage::account_info;
  if (of_account && !query.account.empty() && !broker.has_account(query.account))
    return "Account " + query.account + " does not exist";
  return {};
}

// A copy of a subscription takes about as much as the subscription, and two pages may be gathered at once.
std::string lack_of_memory(const Broker& broker, MonitorPage page, const MonitorQuery& query) {
  if (broker.memory.limit() == 0 || !snapshots_for(page, query).subscriptions) return {};
  const MemorySnapshot now = broker.memory.snapshot();
  const uint64_t needed = 2 * broker.memory.jetstream()->bytes_of(MemoryKind::subscriptions);
  if (now.total + needed <= now.limit || needed <= sizes::kGuardStep.of(now.limit)) return {};
  return broker.memory.new_owner({}, "a list of subscriptions")->refuse(needed);
}

void gather_page(StatusSources& status, MonitorPage page, const MonitorQuery& query, bool indented,
                 std::function<void(std::shared_ptr<PageText> text)> then) {
  Broker& broker = status.broker;
  const auto request = std::make_shared<const PageRequest>(PageRequest{
      page, query, std::move(then),
      std::make_shared<MonitorInput>(MonitorInput{broker, status, {}, 0, nullptr, indented})});
  if (page != MonitorPage::jsz && page != MonitorPage::account_jsz && page != MonitorPage::metrics)
    return collect_page(broker, request);
  const auto collect = [&broker, request](ConsumerDetailsRef consumers) {
    request->in->consumers = std::move(consumers);
    broker.reactors[0]->mailbox().post([&broker, request] { collect_page(broker, request); });
  };
  if (broker.streams == nullptr) return collect(nullptr);
  broker.streams->ask_consumers(query, collect);
}

}  // namespace pipit
