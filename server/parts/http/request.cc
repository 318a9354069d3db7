#include "server/parts/http/request.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "pipit_config.h"
#include "protocol/ascii.h"
#include "protocol/base64.h"
#include "protocol/go_duration.h"
#include "protocol/headers.h"
#include "protocol/quote.h"
#include "protocol/subject.h"
#include "server/broker/reactor.h"
#include "server/ingress/refused_origin.h"
#include "server/parts/http/http_text.h"

namespace pipit::http_api {
namespace {

constexpr int64_t kDefaultTimeoutNs = 5 * proto::kSecondNs, kMaxTimeoutNs = 120 * proto::kSecondNs;
constexpr size_t kMaxSubjects = 100;  // of one event stream

struct Route {
  std::string_view name, method;
  Request::Kind kind;
};
constexpr Route kRoutes[] = {{"/pub", "POST", Request::Kind::publish},
                             {"/req", "POST", Request::Kind::request},
                             {"/sub", "GET", Request::Kind::subscribe},
                             {"/token", "POST", Request::Kind::token}};

constexpr std::pair<std::string_view, SlowConsumer> kSlowConsumers[] = {
    {"disconnect", SlowConsumer::disconnect},
    {"drop_oldest", SlowConsumer::drop_oldest},
    {"keep_newest", SlowConsumer::keep_newest}};

constexpr std::pair<std::string_view, EventData> kEventFormats[] = {
    {"json", EventData::json}, {"named", EventData::named}, {"plain", EventData::plain}};

// Pages and their libraries add such a parameter so that no cache answers.
bool is_cache_buster(std::string_view name) {
  constexpr std::string_view kNames[] = {"r",    "t",      "v",       "cb",       "ts",
                                         "rand", "random", "nocache", "timestamp"};
  return name.starts_with('_') || name.find_first_not_of("0123456789.") == name.npos ||
         std::ranges::find(kNames, name) != std::end(kNames);
}

// An empty id changes nothing.
Refusal read_last_id(std::string_view id, Request& request) {
  if (id.empty()) return {};
  request.last_id = read_event_id(id);
  return request.last_id ? Refusal() : Refusal{400, proto::quoted(id) + " is not a valid event id"};
}

// Null: the API has no such path.
const Route* route_of(std::string_view path) {
  const auto* const route =
      std::ranges::find(kRoutes, path.substr(0, path.find('/', 1)), &Route::name);
  return route == std::end(kRoutes) ? nullptr : route;
}

Refusal read_encoding(const net::HttpHead& head, Request& request) {
  const std::string encoding = net::lowered(head.field("Content-Encoding").value_or("identity"));
  request.gzip = PIPIT_DEFLATE && (encoding == "gzip" || encoding == "x-gzip");
  if (request.gzip || encoding == "identity") return {};
  return {415, "this server cannot decode the Content-Encoding " + proto::quoted(encoding)};
}

std::string subject_fault(const std::string& subject, Request::Kind kind) {
  if (subject.empty()) return "the path needs a subject, as in /pub/greet.joe";
  const std::string name = "the subject " + proto::quoted(subject);
  if (subject.find_first_of(" \t\r\n") != subject.npos || subject.find('\0') != subject.npos)
    return name + " has a space or a control character";
  if (!proto::is_valid_subject(subject)) return name + " has an empty token, or a token after '>'";
  if (kind != Request::Kind::subscribe && proto::has_wildcard(subject))
    return name + " has a wildcard, which only subscriptions may have";
  return {};
}

// NATS names distinguish upper and lower case, HTTP names do not, and proxies change them. So each word begins with a
// capital letter, as in "Nats-Msg-Id".
std::string nats_name(std::string_view name) {
  for (const std::string_view known : {"Nats-TTL", "Nats-Schedule-TTL", "KV-Operation"})
    if (net::equals_ignoring_case(name, known)) return std::string(known);
  std::string out = net::lowered(name);
  for (size_t i = 0; i < out.size(); ++i)
    if ((i == 0 || out[i - 1] == '-') && out[i] >= 'a' && out[i] <= 'z')
      out[i] = static_cast<char>(out[i] - 32);
  return out;
}

std::string header_block(const net::HttpHead& head) {
  constexpr std::string_view kPrefix = "Header-";
  std::string block;
  for (const auto& [name, value] : head.fields) {
    std::string own;
    if (name.size() > 5 && net::equals_ignoring_case(name.substr(0, 5), "Nats-"))
      own = nats_name(name);
    else if (name.size() > kPrefix.size() &&
             net::equals_ignoring_case(name.substr(0, kPrefix.size()), kPrefix))
      own = nats_name(name.substr(kPrefix.size()));
    else
      continue;
    if (block.empty()) block = "NATS/1.0\r\n";
    block.append(own).append(": ").append(value).append("\r\n");
  }
  return block.empty() ? block : block + "\r\n";
}

Refusal read_query(const net::HttpHead& head, Request& request) {
  using Kind = Request::Kind;
  for (const auto& [name, value] : net::parse_query(head.query())) {
    if (name == "subject" && request.kind == Kind::subscribe) {
      request.subjects.push_back(value);
    } else if (name == "queue" && request.kind == Kind::subscribe) {
      if (!proto::is_valid_literal(value))
        return {400, "queue=" + proto::quoted(value) + " is not a valid queue group name"};
      request.queue = value;
    } else if (name == "stream" && request.kind == Kind::subscribe) {
      if (!proto::is_valid_literal(value) || value.find('.') != value.npos)
        return {400, "stream=" + proto::quoted(value) + " is not a valid stream name"};
      request.stream = value;
    } else if (name == "latest" && request.kind == Kind::subscribe) {
      if (value != "true" && value != "false") return {400, "latest must be true or false"};
      request.wants_latest = value == "true";
    } else if (name == "slow_consumer" && request.kind == Kind::subscribe) {
      const auto* const found =
          std::ranges::find(kSlowConsumers, std::string_view(value),
                            &std::pair<std::string_view, SlowConsumer>::first);
      if (found == std::end(kSlowConsumers))
        return {400, "slow_consumer must be disconnect, drop_oldest or keep_newest"};
      request.slow_consumer = found->second;
    } else if (name == "token" && request.kind == Kind::subscribe) {
      request.token = value;
    } else if ((name == "last_event_id" || name == "lastEventId") &&
               request.kind == Kind::subscribe) {
      if (Refusal refusal = read_last_id(value, request); refusal.status != 0) return refusal;
    } else if (name == "format" && request.kind == Kind::subscribe) {
      const auto* const found = std::ranges::find(kEventFormats, std::string_view(value),
                                                  &std::pair<std::string_view, EventData>::first);
      if (found == std::end(kEventFormats)) return {400, "format must be json, named or plain"};
      request.format.data = found->second;
    } else if (name == "timeout" && request.kind == Kind::request) {
      const std::optional<int64_t> timeout = proto::parse_go_duration(value);
      if (!timeout || *timeout <= 0 || *timeout > kMaxTimeoutNs)
        return {400, "timeout=" + proto::quoted(value) +
                         " must be a duration of at most 2m, such as 500ms or 5s"};
      request.timeout_ns = *timeout;
    } else if (name == "inbox" && request.kind != Kind::publish) {
      if (!proto::is_valid_literal(value))
        return {400, "inbox=" + proto::quoted(value) + " must be a subject without wildcards"};
      request.inbox = value + ".";
    } else if (request.kind != Kind::subscribe || !is_cache_buster(name)) {
      return {400, "unknown parameter " + proto::quoted(name)};
    }
  }
  return {};
}

std::string stream_fault(const Request& request) {
  if (request.stream.empty() && request.wants_latest) return "latest=true requires stream=NAME";
  if (request.stream.empty()) return request.last_id ? "a last event id requires stream=NAME" : "";
  if (request.subjects.size() > 1 || !request.queue.empty())
    return "stream=NAME allows only one subject, which may have wildcards, and no queue";
  return {};
}

// A proxy may have terminated TLS.
std::optional<std::string> fault_of_other_origin(const net::HttpHead& head, bool tls) {
  net::WsHandshakeRules own_pages;
  own_pages.same_origin = own_pages.proxied = true;
  own_pages.tls = tls;
  return net::origin_fault(head, own_pages);
}

}  // namespace

size_t Request::size() const {
  size_t bytes = headers.size() + queue.size() + (kind == Kind::request ? inbox.size() : 0);
  for (const std::string& subject : subjects) bytes += subject.size();
  return bytes;
}

bool is_api_path(std::string_view path) { return route_of(path) != nullptr; }

// By default, cross-origin requests are refused, because they would use the visitor's cookies and
// network access.
std::optional<std::string> fault_of_page(const net::HttpHead& head,
                                         const net::WsHandshakeRules& rules) {
  const bool has_rules = rules.same_origin || !rules.allowed_origins.empty();
  if (has_rules && !head.field("Origin") && head.field("Sec-Fetch-Site") == "cross-site")
    return "a frame or link of another site";
  if (has_rules) return net::origin_fault(head, rules);
  if (!head.field("Origin")) return std::nullopt;
  return fault_of_other_origin(head, rules.tls);
}

std::optional<std::string> fault_of_queue_member(const net::HttpHead& head,
                                                 const net::WsHandshakeRules& rules,
                                                 const Request& request) {
  // Only an allowed page gets a token from POST /token.
  if (request.queue.empty() || !request.token.empty() ||
      !head.field("User-Agent").value_or("").starts_with("Mozilla/") ||
      !head.field("Origin").value_or("").empty() || head.field("Sec-Fetch-Site") == "same-origin")
    return std::nullopt;
  const std::string_view referer = head.field("Referer").value_or("");
  const size_t scheme_end = referer.find("://");
  if (scheme_end != std::string_view::npos) {
    net::HttpHead with_origin = head;
    with_origin.fields.emplace(with_origin.fields.begin(), "Origin",
                               referer.substr(0, referer.find('/', scheme_end + 3)));
    // The server's own pages send no Origin with GET, so they need not be listed.
    if (!fault_of_other_origin(with_origin, rules.tls) || !fault_of_page(with_origin, rules))
      return std::nullopt;
  }
  return "a browser may join a queue group only from a page of this server or of "
         "`allowed_origins`, which its Origin or Referer must show. Otherwise add token= from "
         "POST /token. A program may send a User-Agent that does not begin with \"Mozilla/\"";
}

Refusal refuse_origin(const Endpoint& client, const std::string& fault) {
  const std::string line = refused_origin_line(fault, client.reactor());
  if (!line.empty()) client.say(LogLevel::error, line);
  return {403, std::string(kOriginNotAllowed) + fault};
}

Refusal refuse_page(const Endpoint& client, const std::string& fault) {
  const std::string line = throttled_refusal(fault, client.reactor());
  if (!line.empty()) client.say(LogLevel::error, line);
  return {403, fault};
}

Refusal read_request(const net::HttpHead& head, Request& request) {
  const std::string_view path = head.path();
  const Route* const route = route_of(path);
  if (route == nullptr)
    return {
        404,
        "unknown path: use POST /pub/SUBJECT, POST /req/SUBJECT, GET /sub/SUBJECT or POST /token"};
  if (head.method != route->method)
    return {405, std::string(route->name) + " requires " + std::string(route->method),
            std::string(route->method)};
  request.kind = route->kind;
  request.timeout_ns = kDefaultTimeoutNs;
  if (request.kind == Request::Kind::token) return read_query(head, request);
  if (path.size() > route->name.size() + 1) {
    const std::optional<std::string> subject =
        proto::url_decoded(path.substr(route->name.size() + 1));
    if (!subject) return {400, "the path has a '%' without two hexadecimal digits"};
    request.subjects.push_back(*subject);
  }
  if (Refusal refusal = read_query(head, request); refusal.status != 0) return refusal;
  if (request.subjects.empty()) request.subjects.emplace_back();
  if (Refusal refusal = read_last_id(head.field("Last-Event-ID").value_or(""), request);
      refusal.status != 0)
    return refusal;
  request.format.stored = !request.stream.empty();
  request.format.chunked = head.version == "HTTP/1.1";
  if (std::string fault = stream_fault(request); !fault.empty()) return {400, std::move(fault)};
  if (request.subjects.size() > kMaxSubjects)
    return {400, "more than " + std::to_string(kMaxSubjects) + " subjects"};
  for (const std::string& subject : request.subjects)
    if (std::string fault = subject_fault(subject, request.kind); !fault.empty())
      return {400, std::move(fault)};
  request.headers = header_block(head);
  return read_encoding(head, request);
}

Credentials credentials_of(const net::HttpHead& head) {
  Credentials given;
  const std::string_view shown = head.field("Authorization").value_or("");
  const std::string_view scheme = shown.substr(0, shown.find(' '));
  const std::string_view rest = net::trim(shown.substr(scheme.size()));
  if (net::equals_ignoring_case(scheme, "Bearer")) {
    given.token = rest;
  } else if (net::equals_ignoring_case(scheme, "Basic")) {
    const std::string both = proto::base64_decode(rest).value_or("");
    given.user = both.substr(0, both.find(':'));
    if (given.user.size() < both.size()) given.password = both.substr(given.user.size() + 1);
  }
  return given;
}

}  // namespace pipit::http_api
