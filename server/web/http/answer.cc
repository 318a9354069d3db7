#include "server/web/http/answer.h"

#include <algorithm>
#include <charconv>

#include "protocol/errors.h"
#include "protocol/header_lines.h"
#include "protocol/headers.h"
#include "protocol/json_writer.h"
#include "transport/http/response_writer.h"

namespace pipit::http_api {
namespace {

constexpr std::string_view kHeaderPrefix = "Header-";

bool fits_http(std::string_view name, std::string_view value) {
  return std::ranges::all_of(name, net::is_token_char) &&
         std::ranges::all_of(value, net::is_value_char);
}

std::string common_headers(bool close) {
  return net::date_header() + (close ? "Connection: close\r\n" : "");
}

// The status by which a stream has refused a message in this acknowledgement; 200: it has not, or this is another reply.
int status_of_acknowledgement(std::string_view body) {
  constexpr std::string_view kError = R"({"error":{"code":)";
  if (!body.starts_with(kError) || !body.ends_with(R"(,"seq":0})") ||
      body.find(R"(},"stream":")") == body.npos)
    return 200;
  int status = 0;
  std::from_chars(body.data() + kError.size(), body.data() + body.size(), status);
  return status >= 400 ? status : 500;
}

std::string with_body(int status, std::string headers, bool close, std::string_view type,
                      std::string_view body) {
  return answer_head(status, std::move(headers), close, type, body.size()).append(body);
}

}  // namespace

std::string answer_head(int status, std::string extra, bool close, std::string_view type,
                        uint64_t size) {
  extra.append(common_headers(close)).append("X-Content-Type-Options: nosniff\r\n");
  return net::response_head(status, extra, type, size);
}

std::string_view without_body(std::string_view answer) {
  return answer.empty() ? answer : answer.substr(0, answer.find("\r\n\r\n") + 4);
}

int status_of_error(std::string_view error) {
  namespace err = proto::err;
  if (error.starts_with("Permissions Violation")) return 403;
  if (error == err::kMaxPayload) return 413;
  if (error == err::kControlLine) return 414;
  for (const std::string_view busy :
       {err::kMaxFailedLogins, err::kMaxAddressConnections, err::kMaxSubscriptions})
    if (error == busy) return 429;
  for (const std::string_view login : {err::kAuthorization, err::kAuthTimeout, err::kAuthExpired,
                                       err::kAccountExpired, err::kAuthRevoked})
    if (error == login) return 401;
  for (const std::string_view full : {err::kMaxConnections, err::kMaxAccountConnections})
    if (error == full) return 503;
  return error.starts_with("Invalid") ? 400 : 503;
}

std::string cors_headers(const net::HttpHead& head) {
  const std::string_view origin = head.field("Origin").value_or("");
  if (origin.empty()) return {};
  std::string out = "Access-Control-Allow-Origin: ";
  out.append(origin);
  return out.append("\r\nAccess-Control-Allow-Credentials: true\r\nVary: Origin\r\n");
}

std::string preflight_answer(const net::HttpHead& head, bool close) {
  std::string extra = cors_headers(head);
  extra += "Access-Control-Allow-Methods: GET, POST\r\nAccess-Control-Max-Age: 600\r\n";
  if (const auto wanted = head.field("Access-Control-Request-Headers"))
    extra.append("Access-Control-Allow-Headers: ").append(*wanted).append("\r\n");
  return text_answer(204, "", extra, close);
}

std::string text_answer(int status, std::string_view text, std::string_view extra, bool close) {
  std::string headers(extra);
  if (status == 204 || status == 304)
    return net::status_line(status) + headers.append(common_headers(close)) + "\r\n";
  // A challenge for Basic would open the browser's own dialog in the midst of a page.
  if (status == 401) headers += "WWW-Authenticate: Bearer\r\n";
  return with_body(status, std::move(headers), close, net::kPlainTextType,
                   std::string(text) + "\n");
}

std::string token_answer(std::string_view token, int64_t life_s, std::string_view extra,
                         bool close) {
  std::string body;
  proto::JsonWriter(body)
      .begin_object()
      .field("token", token)
      .field("expires_in", life_s)
      .end_object();
  return with_body(200, std::string(extra) + "Cache-Control: no-store\r\n", close,
                   "application/json", body);
}

std::string health_answer(bool healthy, std::string_view extra, bool close) {
  return with_body(healthy ? 200 : 503, std::string(extra) + "Cache-Control: no-store\r\n", close,
                   "application/json",
                   healthy ? R"({"status":"ok"})" : R"({"status":"unavailable"})");
}

std::string reply_answer(const proto::ServerText& reply, std::string_view extra, bool close) {
  int status = 200;
  if (const std::string_view digits = proto::header_status(reply.headers()); digits.size() == 3) {
    std::from_chars(digits.data(), digits.data() + digits.size(), status);
    if (status == 503 && reply.body().empty())
      return text_answer(503, "no responders: no service subscribes to this subject", extra, close);
  }
  std::string more(extra), names;
  proto::for_each_header(reply.headers(), [&](std::string_view name, std::string_view value) {
    if (!fits_http(name, value)) return;
    std::string own = name.starts_with("Nats-") ? "" : std::string(kHeaderPrefix);
    own.append(name);
    more.append(own).append(": ").append(value).append("\r\n");
    names.append(names.empty() ? "" : ", ").append(own);
  });
  if (!extra.empty() && !names.empty())
    more.append("Access-Control-Expose-Headers: ").append(names).append("\r\n");
  if (status != 200) more.append("Nats-Status: ").append(std::to_string(status)).append("\r\n");
  // A stream whose disk is too slow for its publishers answers with this status.
  if (status == 429 && reply.body().empty())
    return text_answer(429, "too many requests: try again later", more, close);
  return with_body(status_of_acknowledgement(reply.body()), std::move(more), close,
                   "application/octet-stream", reply.body());
}

std::string events_head(std::string_view extra, bool chunked) {
  // nginx passes on events at once where the last line says so.
  return net::status_line(200).append(extra) + net::date_header() +
         (chunked ? "Transfer-Encoding: chunked\r\n" : "") +
         "Connection: close\r\nContent-Type: text/event-stream; charset=utf-8\r\n"
         "Cache-Control: no-cache, no-transform\r\nX-Accel-Buffering: no\r\n\r\n";
}

}  // namespace pipit::http_api
