#include "server/parts/monitor/monitor_page.h"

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
#include "server/parts/monitor/metrics.h"
#include "server/parts/monitor/monitor_accounts.h"
#include "server/parts/monitor/monitor_json.h"
#include "server/parts/monitor/monitor_peers.h"
#include "server/parts/monitor/monitor_statsz.h"
#include "server/parts/monitor/status_sources.h"
#include "server/parts/monitor/stream_reports.h"
#include "transport/loop.h"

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
    request.cid = query.cid;
    request.subscriptions = query.subs || query.subs_detail || query.filters_subjects();
  } else if (page == MonitorPage::subsz) {
    request.open = request.subscriptions = query.subs;
    request.only_counters = !query.subs;
  } else if (page == MonitorPage::leafz) {
    request.links = true;
    request.subscriptions = query.subs;
  } else if (page == MonitorPage::metrics) {
    request.sums = request.links = true;
    request.open = query.connections;
  }
  return request;
}

// These pages grow with the connections or subscriptions, and read nothing that belongs to reactor 0.
bool is_about_connections(MonitorPage page) {
  return page == MonitorPage::connz || page == MonitorPage::subsz || page == MonitorPage::leafz;
}

// A response in progress. Only one reactor uses it at a time.
struct PageRequest {
  MonitorPage page;
  MonitorQuery query;
  std::function<void(std::shared_ptr<PageText>)> then;
  std::shared_ptr<MonitorInput> in;
  bool skips_streams = false;
};
using PageRequestRef = std::shared_ptr<const PageRequest>;

// [reactor 0, or any thread for a page that is_about_connections()]
void finish_page(Broker& broker, const PageRequestRef& request) {
  MonitorInput& in = *request->in;
  in.now_ns = broker.wall_ns(Instant(net::Loop::now_ns()));
  const auto text = std::make_shared<PageText>();
  if (in.consumers != nullptr && request->page != MonitorPage::metrics)  // /jsz lists streams
    return broker.streams->write_aside(
        [request, text] { write_page(*text, request->page, *request->in, request->query); },
        [request, text] { request->then(text); });
  // An answer in the system account is one message. Without this, reactor 0 would write its lists again.
  if (is_about_connections(request->page) && !in.indented && broker.memory.limit() == 0)
    text->keep_all_text();
  write_page(*text, request->page, in, request->query);
  size_t bytes = 0;
  for (const ReactorSnapshot& reactor : in.reactors)
    for (const auto* const list : {&reactor.open, &reactor.closed, &reactor.links})
      for (const ConnectionSnapshot& connection : *list) bytes += connection.bytes();
  text->keep(request->in, bytes);
  if (is_about_connections(request->page))
    return void(broker.reactors[0]->mailbox().post([request, text] { request->then(text); }));
  if (request->page != MonitorPage::metrics) return request->then(text);
  if (broker.streams == nullptr || request->skips_streams) {
    MetricWriter(*text).finish();
    return request->then(text);
  }
  broker.streams->finish_metrics(request->query, in.consumers, in.now_ns, text,
                                 [request, text] { request->then(text); });
}

// Like collect_snapshots(), but keeps only the open connections that the response may list. The reactors take turns, and
// copy one batch per iteration. A long list is sorted and written in the background. One thread at a time uses it.
class ListCollection : public std::enable_shared_from_this<ListCollection> {
 public:
  ListCollection(Broker& broker, PageRequestRef request, const SnapshotRequest& wanted)
      : broker_(broker), request_(std::move(request)), wanted_(wanted) {}

  void ask_for_part() {
    broker_.reactors[index_]->mailbox().post([self = shared_from_this()] { self->copy_part(); });
  }

 private:
  // Up to about a hundred connections, a list needs no thread.
  static constexpr size_t kShortWork = 2048, kFewClosed = 128;

  void copy_part() {
    const Reactor& reactor = *broker_.reactors[index_];
    std::vector<ReactorSnapshot>& parts = request_->in->reactors;
    if (parts.size() == index_) {
      parts.push_back(reactor.snapshot_of_counters(wanted_));
      closed_ += parts.back().closed.size();
    }
    if (reactor.add_connections(parts.back(), wanted_, place_)) ++index_;
    const bool is_short = place_.work <= kShortWork && closed_ <= kFewClosed;
    if (is_short || !broker_.background.try_post([self = shared_from_this()] { self->add_part(); }))
      add_part();
  }

  void add_part() {
    MonitorInput& in = *request_->in;
    const auto add = request_->page == MonitorPage::subsz ? &add_to_subsz : &add_to_connz;
    in.left_out += add(kept_, std::exchange(in.reactors.back().open, {}), request_->query);
    if (index_ < broker_.reactors.size()) return ask_for_part();
    in.reactors.front().open = std::move(kept_);
    if (is_about_connections(request_->page)) return finish_page(broker_, request_);
    broker_.reactors[0]->mailbox().post(
        [self = shared_from_this()] { finish_page(self->broker_, self->request_); });
  }

  Broker& broker_;
  const PageRequestRef request_;
  const SnapshotRequest wanted_;
  size_t index_ = 0;  // of the reactor that copies the next part
  SnapshotPlace place_;
  size_t closed_ = 0;
  std::vector<ConnectionSnapshot> kept_;  // merged from all reactors
};

void collect_page(Broker& broker, const PageRequestRef& request) {
  const SnapshotRequest wanted = snapshots_for(request->page, request->query);
  if (wanted.open || wanted.closed || request->page == MonitorPage::leafz)
    return std::make_shared<ListCollection>(broker, request, wanted)->ask_for_part();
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

void gather_server_metrics(StatusSources& status, const MonitorQuery& query,
                           std::function<void(std::shared_ptr<PageText> text)> then) {
  auto in = std::make_shared<MonitorInput>(MonitorInput{status.broker, status, {}});
  collect_page(status.broker,
               std::make_shared<const PageRequest>(
                   PageRequest{MonitorPage::metrics, query, std::move(then), std::move(in), true}));
}

}  // namespace pipit
