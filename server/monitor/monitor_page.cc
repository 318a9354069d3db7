#include "server/monitor/monitor_page.h"

#include <atomic>
#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "protocol/json_writer.h"
#include "protocol/quote.h"
#include "protocol/subject.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/broker/reactor_snapshots.h"
#include "server/jetstream_host/setup/jetstream_setup.h"
#include "server/monitor/metrics.h"
#include "server/monitor/monitor_accounts.h"
#include "server/monitor/monitor_jetstream.h"
#include "server/monitor/monitor_json.h"
#include "server/monitor/monitor_peers.h"
#include "server/monitor/monitor_statsz.h"
#include "server/monitor/status_sources.h"

namespace pipit {
namespace {

std::string render_page(MonitorPage page, MonitorInput& in, const MonitorQuery& query) {
  std::string out;
  proto::JsonWriter json(out, in.indented);
  switch (page) {
    case MonitorPage::connz:
      return connz_json(in, query);
    case MonitorPage::subsz:
      write_subsz(json, in, query);
      return out;
    case MonitorPage::jsz:
      return jsz_json(in, query);
    case MonitorPage::accountz:
      return accountz_json(in, query);
    case MonitorPage::accstatz:
      return accstatz_json(in, query);
    case MonitorPage::routez:
      return routez_json(in);
    case MonitorPage::gatewayz:
      return gatewayz_json(in);
    case MonitorPage::leafz:
      return leafz_json(in, query);
    case MonitorPage::metrics:
      return metrics_text(in, query);
    case MonitorPage::statsz:
      return statsz_json(in);
    case MonitorPage::account_info:
      return account_info_json(in, query);
    case MonitorPage::account_jsz:
      return account_jsz_json(in, query);
    case MonitorPage::account_conns:
      return account_conns_json(in, query);
    case MonitorPage::varz:
    case MonitorPage::healthz:  // answered without the reactors
      break;
  }
  write_varz(json, in);
  return out;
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

}  // namespace

std::string fault_of_query(const Broker& broker, MonitorPage page, const MonitorQuery& query) {
  if (page == MonitorPage::connz) return fault_of_connz(query);
  if (page == MonitorPage::account_jsz && !has_jetstream(broker, query.account))
    return "account " + proto::quoted(query.account) + " not jetstream enabled";
  if (!query.test.empty() && !proto::is_valid_literal(query.test))
    return "invalid test subject, must be valid publish subject: " + query.test;
  const bool of_account = page == MonitorPage::accountz || page == MonitorPage::account_info;
  if (of_account && !query.account.empty() && !broker.has_account(query.account))
    return "Account " + query.account + " does not exist";
  return {};
}

void answer_page(StatusSources& status, MonitorPage page, const MonitorQuery& query,
                 std::function<void(std::string json)> then, bool indented) {
  Broker& broker = status.broker;
  const auto answer = [&broker, &status, page, query, indented,
                       then = std::move(then)](const ConsumerDetailsRef& consumers) {
    collect_snapshots(broker, snapshots_for(page, query),
                      [&broker, &status, page, query, then, consumers,
                       indented](std::vector<ReactorSnapshot> snapshots) {
                        MonitorInput in{broker,
                                        status,
                                        std::move(snapshots),
                                        broker.wall_ns(broker.reactors[0]->now_ns()),
                                        consumers,
                                        indented};
                        std::string text = render_page(page, in, query);
                        if (page != MonitorPage::metrics) return then(std::move(text));
                        add_stream_metrics(broker, query, consumers, in.now_ns, std::move(text),
                                           then);
                      });
  };
  if (page != MonitorPage::jsz && page != MonitorPage::account_jsz && page != MonitorPage::metrics)
    return answer(nullptr);
  ask_consumers(broker, query, [&broker, answer](ConsumerDetailsRef consumers) {
    broker.reactors[0]->mailbox().post(
        [answer, consumers = std::move(consumers)] { answer(consumers); });
  });
}

}  // namespace pipit
