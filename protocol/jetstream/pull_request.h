// Pull requests, and the status messages that answer them, with the texts of nats-server. Pure
// functions; any thread.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

namespace pipit::js {

struct PullRequest {
  int64_t batch = 1;
  int64_t expires_ns = 0;  // counted from its arrival; 0: never
  int64_t max_bytes = 0;   // 0: no limit
  bool no_wait = false;
  int64_t heartbeat_ns = 0;
  // For priority groups. `has_group`: the request has a form that can name a group.
  bool has_group = false;
  std::string group = {}, pin_id = {};
  int64_t min_pending = 0, min_ack_pending = 0, priority = 0;
};

// Returns an error text, or an empty string on success.
std::string read_pull_request(std::string_view body, PullRequest& out);

// Returns a header block with only the line "NATS/1.0 <status>".
std::string status_headers(std::string_view status);
// The same, with the request's undelivered messages and bytes.
std::string status_headers(std::string_view status, int64_t pending_messages,
                           int64_t pending_bytes);

}  // namespace pipit::js
