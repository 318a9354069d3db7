// /accountz and /accstatz.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/broker/stats.h"
#include "server/parts/monitor/monitor_json.h"
#include "server/parts/monitor/monitor_query.h"
#include "server/parts/monitor/page_text.h"

namespace pipit {

// Lists the accounts, or describes the one that `query` names.
void write_accountz(PageText& page, const MonitorInput& in, const MonitorQuery& query);
// Writes the traffic of each account that has clients, or of all accounts if `query` asks for that.
void write_accstatz(PageText& page, const MonitorInput& in, const MonitorQuery& query);

// The statistics of one account in /accstatz and /metrics.
struct AccountStats {
  std::string_view name;  // points into the Account, which outlives this struct
  std::string name_tag;
  uint64_t connections = 0, subscriptions = 0, leaf_nodes = 0, slow_consumers = 0;
  Traffic traffic;
};
// The statistics of all accounts that write_accstatz() lists.
std::vector<AccountStats> account_stats(const MonitorInput& in, const MonitorQuery& query);

// The details of query.account.
std::string account_info_json(const MonitorInput& in, const MonitorQuery& query);
std::string account_conns_json(const MonitorInput& in, const MonitorQuery& query);

// Counts the accounts that have clients.
uint64_t count_active_accounts(const Broker& broker);
// True if write_accstatz() would list at least one account.
bool has_account_stats(const Broker& broker, const MonitorQuery& query);

// True if the account is known by a JWT that has expired.
bool has_expired(const Broker& broker, const std::string& account);

}  // namespace pipit
