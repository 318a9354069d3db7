#include "server/parts/monitor/system/client_events.h"

#include <algorithm>
#include <array>
#include <memory>
#include <utility>
#include <vector>

#include "protocol/json_writer.h"
#include "protocol/rfc3339.h"
#include "server/broker/broker.h"
#include "server/broker/link_id.h"
#include "server/broker/reactor.h"
#include "server/broker/reactor_snapshots.h"
#include "server/parts/monitor/monitor_accounts.h"
#include "server/parts/monitor/monitor_page.h"
#include "server/parts/monitor/status_sources.h"
#include "server/parts/monitor/system/account_service.h"
#include "transport/platform/clock.h"

namespace pipit {
namespace {

using Kind = ConnectionEvent::Kind;

// nats-server's intervals: short after the first client or link of the system account, then doubling.
constexpr int64_t kFirstStatsNs = 250 * kNsPerMs, kStatsNs = 10 * kNsPerSecond;
constexpr int64_t kAccountsNs = 30 * kNsPerSecond;

void write_client(proto::JsonWriter& json, const Broker& broker, const ConnectionSnapshot& client,
                  const UserJwtFacts& jwt) {
  const auto text = [&json](std::string_view name, std::string_view value) {
    if (!value.empty()) json.field(name, value);
  };
  json.begin_object().field("start", proto::format_unix_ns(client.start_ns));
  text("host", client.ip);
  json.field("id", shown_number(client.cid)).field("acc", client.account);
  text("user", client.user);
  text("name", client.name);
  text("lang", client.lang);
  text("ver", client.version);
  if (client.stop_ns != 0) {
    if (client.rtt_ns > 0) json.field("rtt", client.rtt_ns);
    json.field("stop", proto::format_unix_ns(client.stop_ns));
  }
  text("jwt", jwt.jwt);
  text("issuer_key", jwt.issuer_key);
  if (!jwt.tags.empty()) json.key("tags").value(jwt.tags);
  json.field("name_tag", broker.name_tag(client.account));
  json.field("kind", client.way.protocol == Protocol::leaf ? "Leafnode" : "Client");
  if (client.way.protocol != Protocol::leaf) json.field("client_type", client_type(client.way));
  if (client.way.protocol == Protocol::mqtt) text("client_id", client.name);
  json.end_object();
}

}  // namespace

ClientEvents::ClientEvents(StatusSources& status, ServerStamp& stamp)
    : status_(status),
      broker_(status.broker),
      stamp_(stamp),
      timer_(*this, &ClientEvents::on_timer),
      others_(broker_.server_id) {
  status.other_servers = [this] { return others_.count(broker_.reactors[0]->now_ns()); };
}

ClientEvents::~ClientEvents() {
  if (!broker_.reactors.empty()) broker_.reactors[0]->timers().cancel(timer_);
}

void ClientEvents::use(AccountService& responder) { system_ = &responder; }

bool ClientEvents::wanted() const {
  const AccountService* const responder = system_.load(std::memory_order_relaxed);
  return responder != nullptr &&
         responder->account().interest.stats().subscriptions > responder->subscriptions();
}

void ClientEvents::client_changed(Kind kind, ConnectionSnapshot client, const UserJwtFacts* jwt) {
  if (kind == Kind::connected) return;  // the client has not logged in yet
  broker_.reactors[0]->mailbox().post(
      [this, kind, client = std::move(client), facts = jwt == nullptr ? UserJwtFacts() : *jwt] {
        tell_client(kind, client, facts);
      });
}

void ClientEvents::callout_refused(const std::string& account, ConnectionSnapshot client,
                                   std::string reason) {
  Account& home = broker_.accounts.get(account);
  client.account = home.name;
  client.stop_ns = net::unix_clock_ns();
  broker_.reactors[0]->mailbox().post([this, &home, client = std::move(client),
                                       reason = std::move(reason)]() mutable {
    client.reason = reason;
    system_.load()->publish_in(home, "$SYS.ACCOUNT.CLIENT.AUTH.ERR", event_of(client, {}, true));
  });
}

void ClientEvents::account_changed(const Account& account) {
  const AccountService* const responder = system_.load(std::memory_order_relaxed);
  const bool listener = responder != nullptr && &account == &responder->account();
  if (!listener && (&account == &broker_.accounts.global() || !wanted())) return;
  broker_.reactors[0]->mailbox().post([this, &account, listener] {
    if (listener) on_listeners_changed();
    if (!wanted()) return;
    if (changed_.empty()) broker_.reactors[0]->mailbox().post([this] { tell_accounts(); });
    changed_.insert(&account);
  });
}

// Servers count each other by their statistics.
void ClientEvents::on_listeners_changed() {
  AccountService& responder = *system_;
  const int64_t links_before =
      std::exchange(links_, responder.account().leaf_links.load(std::memory_order_relaxed));
  if (links_ > 0) {
    responder.listen("$SYS.SERVER.*.STATSZ");
    responder.listen("$SYS.SERVER.*.SHUTDOWN");
  }
  const bool begins = interval_ns_ == 0 || (links_before == 0 && links_ > 0);
  if (begins) interval_ns_ = kFirstStatsNs;
  if (begins || links_ > links_before) tell_stats_soon();
}

void ClientEvents::note_event(std::string_view subject) {
  // A new server does not know this one either.
  if (others_.note(subject, broker_.reactors[0]->now_ns())) tell_stats_soon();
}

void ClientEvents::tell_stats_soon() {
  if (std::exchange(are_stats_due_, true)) return;
  Reactor& home = *broker_.reactors[0];
  home.timers().arm(timer_, home.after(kFirstStatsNs));
}

void ClientEvents::tell_client(Kind kind, const ConnectionSnapshot& client,
                               const UserJwtFacts& jwt) {
  const bool ended = kind != Kind::authenticated;
  const std::string subject =
      kind == Kind::auth_failed
          ? "$SYS.SERVER." + broker_.server_id + ".CLIENT.AUTH.ERR"
          : "$SYS.ACCOUNT." + std::string(client.account) + (ended ? ".DISCONNECT" : ".CONNECT");
  if (system_.load()->has_interest(subject)) publish(subject, event_of(client, jwt, ended));
}

std::string ClientEvents::event_of(const ConnectionSnapshot& client, const UserJwtFacts& jwt,
                                   bool ended) {
  std::string text;
  proto::JsonWriter json(text);
  write_client(json.begin_object().key("client"), broker_, client, jwt);
  if (ended) {
    const Traffic& traffic = client.traffic;
    json.key("sent").begin_object().field("msgs", traffic.in_msgs);
    json.field("bytes", traffic.in_bytes).end_object();
    json.key("received").begin_object().field("msgs", traffic.out_msgs);
    json.field("bytes", traffic.out_bytes).end_object();
    json.field("reason", client.reason);
  }
  json.end_object();
  const std::string_view type = ended ? "client_disconnect" : "client_connect";
  return stamp_.begin_event(type) + text.substr(1);
}

// One snapshot serves all accounts, because each snapshot has the traffic of all of them. For the same reason only one
// is collected at a time: accounts that change meanwhile share the next.
void ClientEvents::tell_accounts() {
  if (is_collecting_) return;
  const auto subjects_of = [](const Account* account) {
    return std::array{"$SYS.SERVER.ACCOUNT." + account->name + ".CONNS",
                      "$SYS.ACCOUNT." + account->name + ".SERVER.CONNS"};
  };
  std::vector<const Account*> heard;
  for (const Account* const account : std::exchange(changed_, {})) {
    const auto [former, subject] = subjects_of(account);
    AccountService& responder = *system_;
    if (responder.has_interest(subject) || responder.has_interest(former)) heard.push_back(account);
  }
  if (heard.empty()) return;
  is_collecting_ = true;
  collect_snapshots(
      broker_, {},
      [this, subjects_of, heard = std::move(heard)](std::vector<ReactorSnapshot> reactors) {
        const MonitorInput in{broker_, status_, std::move(reactors)};
        MonitorQuery query;
        for (const Account* const account : heard) {
          query.account = account->name;
          const std::string text =
              stamp_.begin_event("account_connections") + account_conns_json(in, query).substr(1);
          for (const std::string& subject : subjects_of(account)) publish(subject, text);
        }
        is_collecting_ = false;
        tell_accounts();
      });
}

void ClientEvents::tell_stats() {
  const std::string subject = "$SYS.SERVER." + broker_.server_id + ".STATSZ";
  if (!system_.load()->has_interest(subject)) return;
  gather_page(status_, MonitorPage::statsz, {}, false,
              [this, subject](const std::shared_ptr<PageText>& page) {
                std::string text = "{\"server\":";
                proto::JsonWriter stamp(text);
                stamp_.write(stamp);
                page->append_to(text.append(",\"statsz\":"));
                publish(subject, text += '}');
              });
}

// Runs while the system account has clients or links.
void ClientEvents::on_timer() {
  Reactor& home = *broker_.reactors[0];
  const AccountService& responder = *system_;
  are_stats_due_ = false;
  if (responder.account().connections.load(std::memory_order_relaxed) <= 0 && links_ == 0) {
    interval_ns_ = 0;
    return;
  }
  tell_stats();
  if (home.now_ns() - told_accounts_ns_ >= kAccountsNs) {
    told_accounts_ns_ = home.now_ns();
    for (const Account* const account : broker_.accounts.all())
      if (account != &broker_.accounts.global() &&
          (account->connections.load(std::memory_order_relaxed) > 0 ||
           account->leaf_links.load(std::memory_order_relaxed) > 0))
        changed_.insert(account);
    tell_accounts();
  }
  interval_ns_ = std::clamp(interval_ns_ * 2, kFirstStatsNs, kStatsNs);
  home.timers().arm(timer_, home.after(interval_ns_));
}

void ClientEvents::tell_end(std::string_view what) {
  const std::string subject = "$SYS.SERVER." + broker_.server_id + "." + std::string(what);
  if (system_.load()->has_interest(subject)) {
    std::string text;
    proto::JsonWriter json(text);
    stamp_.write(json);
    publish(subject, text);
  }
  if (what == "SHUTDOWN") has_shut_down_ = true;
}

// After SHUTDOWN, an event would make other servers count this one again, for 90 seconds.
void ClientEvents::publish(std::string_view subject, std::string_view event) {
  if (!has_shut_down_) system_.load()->publish(subject, event);
}

}  // namespace pipit
