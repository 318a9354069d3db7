// RequestOptions is the parsed body of a system account request: a server filter, and the
// parameters of a monitoring page. Field names and errors match nats-server's.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/parts/monitor/monitor_query.h"

namespace pipit {

struct Settings;

struct RequestOptions {
  // Only servers that match all of the given fields reply.
  std::string server_name, cluster, host, domain;
  bool exact_match = false;  // false: a substring matches
  std::vector<std::string> tags;

  MonitorQuery query;
  int64_t state = 0;  // the connz filter: open, closed or all
  uint64_t cid = 0;   // the target client of KICK or LDM

  bool means(const Settings& settings) const;
};

// Returns a parse error, or an empty string. An empty body sets no options.
std::string read_request_options(MonitorPage page, std::string_view body, RequestOptions& out);

}  // namespace pipit
