// Pull requests: what a client asks a consumer for, and the statuses by which it is told how that
// went. Texts as nats-server's. Pure; any thread.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

namespace pipit::js {

struct PullRequest {
  int64_t batch = 1;
  int64_t expires_ns = 0;  // from when it came; 0: never
  int64_t max_bytes = 0;   // 0: any
  bool no_wait = false;
  int64_t heartbeat_ns = 0;
  // Of consumers with priority groups. `has_group`: the request is one that could say so.
  bool has_group = false;
  std::string group = {}, pin_id = {};
  int64_t min_pending = 0, min_ack_pending = 0, priority = 0;
};

// Returns what is wrong with it, or an empty string.
std::string read_pull_request(std::string_view body, PullRequest& out);

// "NATS/1.0 <status>" and nothing else.
std::string status_headers(std::string_view status);
// ... and what of a request was not delivered.
std::string status_headers(std::string_view status, int64_t pending_messages,
                           int64_t pending_bytes);

}  // namespace pipit::js
