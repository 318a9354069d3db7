#include "transport/http/response_writer.h"

#include <array>

#include "transport/platform/clock.h"

namespace pipit::net {

std::string_view status_text(int status) {
  static constexpr auto kTexts = std::to_array<std::string_view>({
      "100 Continue",
      "101 Switching Protocols",
      "200 OK",
      "204 No Content",
      "206 Partial Content",
      "301 Moved Permanently",
      "304 Not Modified",
      "307 Temporary Redirect",
      "400 Bad Request",
      "401 Unauthorized",
      "403 Forbidden",
      "404 Not Found",
      "405 Method Not Allowed",
      "408 Request Timeout",
      "412 Precondition Failed",
      "413 Content Too Large",
      "414 URI Too Long",
      "415 Unsupported Media Type",
      "416 Range Not Satisfiable",
      "429 Too Many Requests",
      "431 Request Header Fields Too Large",
      "501 Not Implemented",
      "503 Service Unavailable",
      "504 Gateway Timeout",
  });
  const std::string code = std::to_string(status);
  for (const std::string_view text : kTexts)
    if (text.substr(0, 3) == code) return text;
  return "500 Internal Server Error";
}

std::string status_line(int status) {
  std::string line = "HTTP/1.1 ";
  line.append(status_text(status)).append("\r\n");
  return line;
}

std::string date_header() {
  return format_time(unix_clock_ns(), Zone::utc, "Date: %a, %d %b %Y %H:%M:%S GMT\r\n");
}

std::string response_head(int status, std::string_view headers, std::string_view type,
                          uint64_t size) {
  std::string head = status_line(status);
  head.append(headers).append("Content-Type: ").append(type);
  head.append("\r\nContent-Length: ").append(std::to_string(size)).append("\r\n\r\n");
  return head;
}

}  // namespace pipit::net
