// RequestOptions: what a request in the system account says in its body: which servers are meant, and
// the parameters of a monitoring page. Names and faults are those of nats-server.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/monitor/monitor_query.h"

namespace pipit {

struct Settings;

struct RequestOptions {
  // Which servers answer: all that it is said of.
  std::string server_name, cluster, host, domain;
  bool exact_match = false;  // else a part of a name is enough
  std::vector<std::string> tags;

  MonitorQuery query;
  int64_t state = 0;  // of connz: open, closed, all
  uint64_t cid = 0;   // of a client that is to be closed or warned

  bool means(const Settings& settings) const;
};

// Empty, or why `body` cannot be read. An empty one says nothing.
std::string read_request_options(MonitorPage page, std::string_view body, RequestOptions& out);

}  // namespace pipit
