#include "server/broker/trace/service_latency.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>
#include <vector>

#include "protocol/ascii.h"
#include "protocol/headers.h"
#include "protocol/json_writer.h"
#include "protocol/rfc3339.h"
#include "server/broker/broker.h"
#include "server/broker/endpoint.h"
#include "server/broker/reactor.h"
#include "server/crypto/identity.h"

namespace pipit {
namespace {

std::vector<std::string_view> split_at(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  for (;;) {
    const size_t end = text.find(separator);
    parts.push_back(text.substr(0, end));
    if (end == std::string_view::npos) return parts;
    text.remove_prefix(end + 1);
  }
}

std::optional<unsigned> hex_number(std::string_view text) {
  if (text.empty() || text.size() > 2) return std::nullopt;
  unsigned number = 0;
  for (const char c : text) {
    const int digit = proto::hex_value(c);
    if (digit < 0) return std::nullopt;
    number = number * 16 + static_cast<unsigned>(digit);
  }
  return number;
}

// The distributed-tracing headers that can request a latency sample.
class TraceHeaders {
 public:
  explicit TraceHeaders(std::string_view block) {
    for (size_t at = block.find("\r\n"); at != std::string_view::npos;) {
      const size_t begin = at + 2;
      at = block.find("\r\n", begin);
      if (at == std::string_view::npos || at == begin) return;
      const std::string_view line = block.substr(begin, at - begin);
      const size_t colon = line.find(':');
      if (colon == std::string_view::npos) continue;
      std::string_view value = line.substr(colon + 1);
      while (value.starts_with(' ')) value.remove_prefix(1);
      lines_.emplace_back(canonical(line.substr(0, colon)), value);
    }
  }

  // Returns the headers that request a sample as JSON, or an empty string if none does.
  std::string sampled() const {
    if (const auto uber = find("Uber-Trace-Id")) {
      const auto parts = split_at(*uber, ':');
      const auto flags = parts.size() == 4 ? hex_number(parts[3]) : std::nullopt;
      return flags && (*flags & 1) != 0 ? json("Uber-Trace-Id", "Uberctx-") : "";
    }
    const auto sampled = find("X-B3-Sampled");
    if (sampled == "1") return json("X-B3-", "X-B3-");
    if (sampled == "0") return {};
    if (find("X-B3-Traceid")) return json("X-B3-", "X-B3-");
    if (const auto b3 = find("B3")) {
      const auto parts = split_at(*b3, '-');
      const bool denied = (parts.size() > 2 && parts[2] == "0") || *b3 == "0";
      return denied ? "" : json("B3", "B3");
    }
    if (const auto context = find("Traceparent")) {
      const auto parts = split_at(*context, '-');
      const auto flags =
          parts.size() == 4 && parts[3].size() == 2 ? hex_number(parts[3]) : std::nullopt;
      return flags && (*flags & 1) != 0 ? json("Traceparent", "Tracestate") : "";
    }
    return {};
  }

 private:
  // Capitalises a header name as Go does.
  static std::string canonical(std::string_view name) {
    std::string text = proto::lowered(name);
    bool begins = true;
    for (char& c : text) {
      if (begins && c >= 'a' && c <= 'z') c = static_cast<char>(c - 32);
      begins = c == '-';
    }
    return text;
  }
  std::optional<std::string_view> find(std::string_view name) const {
    const auto found = std::ranges::find(lines_, name, &Line::first);
    return found == lines_.end() ? std::nullopt : std::optional(found->second);
  }
  std::string json(std::string_view one, std::string_view other) const {
    std::string text;
    proto::JsonWriter w(text);
    w.begin_object();
    std::vector<Line> sorted;
    for (const Line& line : lines_)
      if (line.first.starts_with(one) || line.first.starts_with(other)) sorted.push_back(line);
    std::ranges::sort(sorted);
    for (const auto& [name, value] : sorted) w.key(name).begin_array().value(value).end_array();
    w.end_object();
    return text;
  }

  using Line = std::pair<std::string, std::string_view>;
  std::vector<Line> lines_;
};

std::string raw_json(std::string_view name, std::string_view value) {
  std::string text = ",\"";
  return text.append(name).append("\":").append(value);
}

}  // namespace

std::string ClientInfo::json() const {
  std::string text;
  proto::JsonWriter w(text);
  const auto said = [&w](std::string_view name, std::string_view value) {
    if (!value.empty()) w.field(name, value);
  };
  w.begin_object();
  if (detailed) {
    w.field("start", proto::format_rfc3339(proto::timestamp_utc(client.start_ns)));
    said("host", client.ip);
    if (client.cid != 0) w.field("id", client.cid);
  }
  said("acc", client.account);
  said("svc", service);
  if (detailed) {
    said("user", client.user);
    said("name", client.name);
    said("lang", client.lang);
    said("ver", client.version);
  }
  if (client.rtt_ns != 0) w.field("rtt", client.rtt_ns);
  said("server", server);
  if (detailed) {
    const bool outside = client.way != kInternal;
    w.field("kind", outside ? "Client" : "Account");
    if (outside) w.field("client_type", client_type(client.way));
  }
  said("reply", reply);
  w.end_object();
  return text;
}

ClientInfo client_info(const Endpoint* endpoint, bool detailed, Reactor& reactor) {
  ClientInfo info;
  info.client.way = kInternal;
  if (endpoint != nullptr) info.client = endpoint->snapshot(false);
  info.detailed = detailed;
  if (detailed) info.server = reactor.settings().tcp_info.server_name;
  return info;
}

std::unique_ptr<LatencySample> sample_request(const ServiceLatency& latency,
                                              std::string_view headers, const ClientInfo& asker,
                                              Reactor& reactor) {
  PIPIT_ASSERT(!latency.subject.empty());
  std::string by;
  const bool chosen = latency.sampling >= 100 ||
                      (latency.sampling > 0 &&
                       reactor.random().below(100) < static_cast<uint64_t>(latency.sampling));
  if (!chosen) {
    by = TraceHeaders(headers).sampled();
    if (by.empty()) return nullptr;
  }
  auto sample = std::make_unique<LatencySample>();
  sample->since_ns = reactor.after(0);
  sample->wall_ns = reactor.broker().wall_ns(Instant(sample->since_ns));
  sample->rtt_ns = asker.client.rtt_ns;
  sample->requestor = asker.json();
  sample->headers = std::move(by);
  return sample;
}

std::string latency_json(const LatencySample& sample, ServiceStatus status,
                         const Endpoint* responder, Reactor& reactor) {
  const auto time = [](int64_t wall_ns) {
    return proto::format_rfc3339(proto::timestamp_utc(wall_ns));
  };
  const int64_t now_ns = reactor.after(0);
  std::string text;
  {
    proto::JsonWriter w(text);
    w.begin_object()
        .field("type", "io.nats.server.metric.v1.service_latency")
        .field("id", make_unique_id())
        .field("timestamp", time(reactor.broker().wall_ns(Instant(now_ns))))
        .field("status", static_cast<int64_t>(status));
    const char* const description = status == ServiceStatus::bad_request     ? "Bad Request"
                                    : status == ServiceStatus::asker_gone    ? "Request Timeout"
                                    : status == ServiceStatus::no_responders ? "Service Unavailable"
                                    : status == ServiceStatus::too_late      ? "Service Timeout"
                                                                             : nullptr;
    if (description != nullptr) w.field("description", description);
  }
  text += raw_json("requestor", sample.requestor);
  int64_t service_ns = 0, total_ns = 0;
  if (status == ServiceStatus::ok) {
    const ClientInfo info = client_info(responder, true, reactor);
    text += raw_json("responder", info.json());
    const int64_t spent_ns = now_ns - sample.since_ns;
    service_ns = std::max<int64_t>(spent_ns - info.client.rtt_ns, 0);
    total_ns = sample.rtt_ns + spent_ns;
  }
  if (!sample.headers.empty()) text += raw_json("header", sample.headers);
  text += raw_json("start", "\"" + time(sample.wall_ns - sample.rtt_ns) + "\"");
  text += raw_json("service", std::to_string(service_ns));
  text += raw_json("system", "0");
  text += raw_json("total", std::to_string(total_ns));
  return text += '}';
}

}  // namespace pipit
