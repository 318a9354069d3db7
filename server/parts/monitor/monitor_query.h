// MonitorQuery: the parameters of a monitoring request, checked as nats-server checks them.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace pipit {

enum class MonitorPage : uint8_t {
  varz,
  connz,
  subsz,
  jsz,
  healthz,
  accountz,
  accstatz,
  routez,
  gatewayz,
  leafz,
  metrics,
  // Only by a request in the system account:
  statsz,
  account_info,
  account_jsz,
  account_conns,
};
enum class ConnState : uint8_t { open, closed, all };

struct MonitorQuery {
  std::string sort = "cid";
  std::string user, account, test, mqtt_client;
  bool subs = false, subs_detail = false, auth = false;
  int64_t offset = 0, limit = 1024;
  uint64_t cid = 0;  // 0: any
  ConnState state = ConnState::open;
  bool accounts = false, streams = false, config = false;  // of jsz, as what follows
  bool raft = false;                                       // who leads
  bool consumers = false, direct_consumers = false;
  std::string stream, consumer;  // of healthz, as what follows
  bool details = false;
  bool leaf_remotes = false;               // they are to be connected
  bool operators_valid = false;            // at least one operator has to be valid
  bool unused = false;                     // of accstatz: accounts without clients, too
  std::vector<std::string> only_accounts;  // of accstatz; none: all
  bool server_only = false;                // not what single accounts have
  bool enabled_only = false;               // nor whether clients are served yet: a liveness probe
  std::string prefix;        // of metrics: replaces "gnatsd" in their names, if not empty
  bool connections = false;  // of metrics: those of single connections, too
  // Of connz: only open connections with a subscription that may get a message on a subject that matches
  // this one. Empty: all. Only requests have it, and only with `account`.
  std::string filter_subject;
  bool filters_subjects() const { return !filter_subject.empty() && filter_subject != ">"; }
};

// Nothing and a message for the client (status 400) if a value that this page asks for is
// malformed. Parameters of other pages and unknown ones are ignored.
std::optional<MonitorQuery> parse_monitor_query(MonitorPage page, std::string_view query,
                                                std::string& error);

// Fills in defaults and parameters that follow from others.
void complete(MonitorQuery& query);
// Why connz cannot be answered with these parameters; empty: it can.
std::string fault_of_connz(const MonitorQuery& query);

}  // namespace pipit
