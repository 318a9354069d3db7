// The bodies of requests to the API, but for those that hold a stream's configuration. Each
// read...() returns what is wrong with the body, for JsErr::invalid_json, or an empty string. Any
// thread.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/jetstream/api_requests.h"
#include "protocol/rfc3339.h"

namespace pipit::js {

// STREAM.LIST
struct ListRequest {
  int64_t offset = 0;
  std::string subject;
};

// STREAM.NAMES: the same under another name, which faults of it carry.
struct NamesRequest : ListRequest {};

// CONSUMER.NAMES and CONSUMER.LIST
struct ConsumersRequest {
  int64_t offset = 0;
};

// CONSUMER.PAUSE
struct PauseRequest {
  std::optional<proto::Timestamp> until;
};

// CONSUMER.RESET; never read strictly.
struct ResetRequest {
  uint64_t seq = 0;
};

// CONSUMER.UNPIN; never read strictly.
struct UnpinRequest {
  std::string group;
};

struct StreamInfoRequest {
  int64_t offset = 0;
  bool deleted_details = false;
  std::string subjects_filter;
};

struct PurgeRequest {
  uint64_t seq = 0;
  std::string filter;
  uint64_t keep = 0;
};

// PIPIT.REPLAY; always read strictly, because a request that is not understood would choose all letters.
struct ReplayRequest {
  std::optional<std::vector<int64_t>> seqs;
  uint64_t from_seq = 0, to_seq = 0;
  std::string filter;
};

struct MessageDeleteRequest {
  uint64_t seq = 0;
  bool no_erase = false;
};

std::string read_body(std::string_view body, bool strict, ListRequest& out);
std::string read_body(std::string_view body, bool strict, NamesRequest& out);
std::string read_body(std::string_view body, bool strict, ConsumersRequest& out);
std::string read_body(std::string_view body, bool strict, PauseRequest& out);
std::string read_body(std::string_view body, UnpinRequest& out);
std::string read_body(std::string_view body, ResetRequest& out);
std::string read_body(std::string_view body, ReplayRequest& out);
std::string read_body(std::string_view body, bool strict, StreamInfoRequest& out);
std::string read_body(std::string_view body, bool strict, PurgeRequest& out);
std::string read_body(std::string_view body, bool strict, MessageGetRequest& out);
std::string read_body(std::string_view body, bool strict, MessageDeleteRequest& out);

// Does it begin like JSON? Where options may be left out, other bodies are not looked at.
bool is_json_body(std::string_view body);
// Nothing, or an object without members: what requests without options take.
bool is_empty_body(std::string_view body);

}  // namespace pipit::js
