#include "protocol/jetstream/pull_request.h"

#include <charconv>

#include "protocol/ascii.h"
#include "protocol/json_reader.h"

namespace pipit::js {
namespace {

using proto::JsonReader;

constexpr proto::JsonField<PullRequest> kPullFields[] = {
    {"expires", [](JsonReader& json, PullRequest& r) { json.read(r.expires_ns, "time.Duration"); }},
    {"batch", [](JsonReader& json, PullRequest& r) { json.read(r.batch, "int"); }},
    {"max_bytes", [](JsonReader& json, PullRequest& r) { json.read(r.max_bytes, "int"); }},
    {"no_wait", [](JsonReader& json, PullRequest& r) { json.read(r.no_wait); }},
    {"idle_heartbeat",
     [](JsonReader& json, PullRequest& r) { json.read(r.heartbeat_ns, "time.Duration"); }},
    {"group", [](JsonReader& json, PullRequest& r) { json.read(r.group); }},
    {"min_pending", [](JsonReader& json, PullRequest& r) { json.read(r.min_pending); }},
    {"min_ack_pending", [](JsonReader& json, PullRequest& r) { json.read(r.min_ack_pending); }},
    {"id", [](JsonReader& json, PullRequest& r) { json.read(r.pin_id); }},
    {"priority", [](JsonReader& json, PullRequest& r) { json.read(r.priority, "int"); }},
};
// nats-server decodes it through a pointer, so its errors name no type.
constexpr proto::JsonShape<PullRequest> kPull{"", kPullFields};

}  // namespace

std::string read_pull_request(std::string_view body, PullRequest& out) {
  const std::string_view text = proto::trimmed(body);
  if (text.empty()) return {};
  if (text.front() != '{') {
    int64_t batch = 0;
    const char* const end = text.data() + text.size();
    const std::string_view digits = text.front() == '+' ? text.substr(1) : text;
    const auto [behind, status] = std::from_chars(digits.data(), end, batch);
    if (status == std::errc() && behind == end) out.batch = batch;
    return {};
  }
  out.batch = 0;
  out.has_group = true;
  if (std::string fault = proto::read_json_request(text, false, out, kPull); !fault.empty())
    return fault;
  if (out.heartbeat_ns > 0 && out.heartbeat_ns > out.expires_ns / 2)
    return "heartbeat value too large";
  return {};
}

std::string status_headers(std::string_view status) {
  return std::string("NATS/1.0 ").append(status).append("\r\n\r\n");
}

std::string status_headers(std::string_view status, int64_t pending_messages,
                           int64_t pending_bytes) {
  return std::string("NATS/1.0 ")
      .append(status)
      .append("\r\nNats-Pending-Messages: ")
      .append(std::to_string(pending_messages))
      .append("\r\nNats-Pending-Bytes: ")
      .append(std::to_string(pending_bytes))
      .append("\r\n\r\n");
}

}  // namespace pipit::js
