#include "server/parts/monitor/monitor_accounts.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "protocol/json_writer.h"
#include "protocol/rfc3339.h"
#include "server/broker/broker.h"
#include "server/broker/operator_service.h"
#include "server/parts/monitor/monitor_borders.h"
#include "server/parts/monitor/stream_reports.h"

namespace pipit {
namespace {

// Lists the current accounts. An account that a reload has removed may still be in use.
std::vector<const Account*> accounts_of(const Broker& broker) {
  std::vector<const Account*> list = broker.accounts.all();
  const std::shared_ptr<const Settings> settings = broker.settings();
  std::set<std::string_view> names(settings->options.accounts.begin(),
                                   settings->options.accounts.end());
  names.insert({Accounts::kGlobal, settings->system_account()});
  std::erase_if(list, [&](const Account* one) {
    return !names.contains(one->name) &&
           (broker.operators == nullptr || !broker.operators->name_in_jwt(one->name));
  });
  return list;
}

void write_claims(proto::JsonWriter& w, const Broker& broker, const Account& account) {
  if (broker.operators == nullptr) return;
  const std::optional<AccountJwt> known = broker.operators->jwt_of(account.name);
  if (!known || known->token.empty()) return;
  w.field("jwt", known->token).field("issuer_key", known->issuer);
  if (known->tags.empty()) return;
  w.key("tags").begin_array();
  for (const std::string& tag : known->tags) w.value(tag);
  w.end_array();
}

uint64_t connections_of(const Account& account) {
  return static_cast<uint64_t>(
      std::max<int64_t>(account.connections.load(std::memory_order_relaxed), 0));
}

Traffic traffic_of(const MonitorInput& in, const Account& account) {
  Traffic sum;
  for (const ReactorSnapshot& reactor : in.reactors)
    if (account.index < reactor.traffic_of_accounts.size())
      sum += reactor.traffic_of_accounts[account.index];
  return sum;
}

void write_traffic(proto::JsonWriter& w, std::string_view name, uint64_t msgs, uint64_t bytes) {
  w.key(name).begin_object().field("msgs", msgs).field("bytes", bytes);
  for (const char* kind : {"gateways", "routes", "leafs"})
    w.key(kind).begin_object().field("msgs", 0).field("bytes", 0).end_object();
  w.end_object();
}

// Appends members to the open JSON object.
void write_account_detail(proto::JsonWriter& w, const Broker& broker, const Account& account) {
  w.field("account_name", account.name);
  w.field("update_time", proto::format_unix_ns(broker.settings()->since_wall_ns));
  if (account.name == broker.settings()->system_account()) w.field("is_system", true);
  w.field("expired", has_expired(broker, account.name)).field("complete", true);
  w.field("jetstream_enabled", account_has_jetstream(broker, account.name));
  w.field("leafnode_connections", account.leaf_links.load(std::memory_order_relaxed))
      .field("client_connections", connections_of(account));
  const router::TrieStats interest = account.interest.stats();
  w.field("subscriptions", interest.subscriptions);
  write_borders(w, broker.accounts, account);
  write_claims(w, broker, account);
  w.field("name_tag", broker.name_tag(account.name));
  w.key("sublist_stats").begin_object().field("num_subscriptions", interest.subscriptions);
  w.field("num_inserts", interest.inserts).field("num_removes", interest.removes).end_object();
}

AccountStats stats_of(const MonitorInput& in, const Account& account) {
  return {.name = account.name,
          .name_tag = in.broker.name_tag(account.name),
          .connections = connections_of(account),
          .subscriptions = account.interest.stats().subscriptions,
          .leaf_nodes = static_cast<uint64_t>(account.leaf_links.load(std::memory_order_relaxed)),
          .slow_consumers = account.slow_consumers.load(std::memory_order_relaxed),
          .traffic = traffic_of(in, account)};
}

// Appends members to the open JSON object.
void write_account_stats(proto::JsonWriter& w, const AccountStats& account) {
  w.field("acc", account.name).field("name", account.name_tag);
  w.field("conns", account.connections).field("leafnodes", account.leaf_nodes);
  w.field("total_conns", account.connections + account.leaf_nodes);
  w.field("num_subscriptions", account.subscriptions);
  write_traffic(w, "sent", account.traffic.out_msgs, account.traffic.out_bytes);
  write_traffic(w, "received", account.traffic.in_msgs, account.traffic.in_bytes);
  w.field("slow_consumers", account.slow_consumers);
}

std::vector<const Account*> accounts_with_stats(const Broker& broker, const MonitorQuery& query) {
  std::vector<const Account*> list = accounts_of(broker);
  const std::vector<std::string>& only = query.only_accounts;
  std::erase_if(list, [&](const Account* one) {
    const bool used =
        connections_of(*one) > 0 || one->leaf_links.load(std::memory_order_relaxed) > 0;
    return (!used && !query.unused) ||
           (!only.empty() && std::ranges::find(only, one->name) == only.end());
  });
  return list;
}

}  // namespace

uint64_t count_active_accounts(const Broker& broker) {
  return accounts_with_stats(broker, {}).size();
}

bool has_account_stats(const Broker& broker, const MonitorQuery& query) {
  return query.unused || !accounts_with_stats(broker, query).empty();
}

std::vector<AccountStats> account_stats(const MonitorInput& in, const MonitorQuery& query) {
  std::vector<AccountStats> list;
  for (const Account* const account : accounts_with_stats(in.broker, query))
    list.push_back(stats_of(in, *account));
  return list;
}

std::string account_info_json(const MonitorInput& in, const MonitorQuery& query) {
  std::string out;
  proto::JsonWriter w(out);
  w.begin_object();
  if (const Account* const account = in.broker.accounts.find(query.account))
    write_account_detail(w, in.broker, *account);
  w.end_object();
  return out;
}

std::string account_conns_json(const MonitorInput& in, const MonitorQuery& query) {
  std::string out;
  proto::JsonWriter w(out);
  w.begin_object();
  if (const Account* const account = in.broker.accounts.find(query.account))
    write_account_stats(w, stats_of(in, *account));
  w.end_object();
  return out;
}

void write_accountz(PageText& page, const MonitorInput& in, const MonitorQuery& query) {
  const Broker& broker = in.broker;
  proto::JsonWriter w(page.text(), in.indented);
  w.begin_object();
  w.field("server_id", broker.server_id).field("now", proto::format_unix_ns(in.now_ns));
  const std::string system(broker.settings()->system_account());
  const Account* const account = broker.accounts.find(query.account);
  if (broker.accounts.find(system) != nullptr) w.field("system_account", system);
  if (query.account.empty() || account == nullptr) {
    w.key("accounts").begin_array();
    const auto all = std::make_shared<const std::vector<const Account*>>(accounts_of(broker));
    page.add_items(w, all->size(),
                   [all](proto::JsonWriter& json, size_t i) { json.value((*all)[i]->name); });
    page.keep(all, all->capacity() * sizeof(void*));
    w.end_array().end_object();
    return;
  }
  w.key("account_detail").begin_object();
  write_account_detail(w, broker, *account);
  w.end_object().end_object();
}

void write_accstatz(PageText& page, const MonitorInput& in, const MonitorQuery& query) {
  proto::JsonWriter w(page.text(), in.indented);
  w.begin_object();
  w.field("server_id", in.broker.server_id).field("now", proto::format_unix_ns(in.now_ns));
  w.key("account_statz").begin_array();
  const auto all = std::make_shared<const std::vector<AccountStats>>(account_stats(in, query));
  page.add_items(w, all->size(), [all](proto::JsonWriter& json, size_t i) {
    write_account_stats(json.begin_object(), (*all)[i]);
    json.end_object();
  });
  page.keep(all, all->capacity() * sizeof(AccountStats));
  w.end_array().end_object();
}

bool has_expired(const Broker& broker, const std::string& account) {
  return broker.operators != nullptr &&
         broker.operators->jwt_of(account).value_or(AccountJwt()).has_expired;
}

}  // namespace pipit
