// HttpHead: one strict HTTP/1.1 request head, for the WebSocket upgrade and for monitoring.
//
// Refused: obs-fold, blanks before ':', bare CR or LF in a line, control bytes, more than one Host, and, unless a body
// is expected, Transfer-Encoding and a Content-Length other than 0 (request smuggling lives there). No allocation
// beyond the list of fields; views point into the caller's bytes.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace pipit::net {

// Behind single sign-on a browser sends 7 KB of cookies and more.
inline constexpr size_t kMaxHttpHead = 64 * 1024;
inline constexpr size_t kMaxHttpFields = 100;

struct HttpHead {
  std::string_view method, target, version;
  std::vector<std::pair<std::string_view, std::string_view>> fields;

  std::string_view path() const;   // target up to '?', still escaped
  std::string_view query() const;  // behind '?'
  // First field of that name (case-insensitive).
  std::optional<std::string_view> field(std::string_view name) const;
  // Does any field of that name hold `token` in its comma list (both case-insensitive)?
  bool has_token(std::string_view name, std::string_view token) const;
};

enum class HttpParse : uint8_t { need_more, done, bad, too_large };
// May the request have a body? If so, there is at most one Content-Length, and it is a number.
enum class HttpBody : uint8_t { none, allowed };
// `lenient` also accepts lines that end with a bare LF, and bytes above ASCII in the target, as Go's server does. It is safe
// only where a connection carries one request, because a proxy may split requests differently.
enum class HttpSyntax : uint8_t { strict, lenient };

// Whether the name of a field may contain `c` (RFC 9110, 5.6.2).
bool is_token_char(char c);
// Whether the value of a field may contain `c`: any byte except control bytes. The tab is allowed.
bool is_value_char(char c);
// Names and tokens of HTTP know no case.
bool equals_ignoring_case(std::string_view a, std::string_view b);
std::string lowered(std::string_view text);
// Without blanks and tabs around it.
std::string_view trim(std::string_view text);

// The value of the cookie `name` in `header`, the value of a Cookie header; the last one, if there are
// several. Nothing: there is none with a valid value.
std::optional<std::string_view> cookie_in(std::string_view header, std::string_view name);

// Looks for a whole head at the front of `bytes`; on done `head_size` is its length with the blank
// line. need_more only while bytes.size() < kMaxHttpHead.
HttpParse parse_http_head(std::string_view bytes, HttpHead& head, size_t& head_size,
                          HttpBody body = HttpBody::none, HttpSyntax syntax = HttpSyntax::strict);

// Percent-decodes a query component ('+' is a blank). Nothing if malformed.
std::optional<std::string> percent_decode(std::string_view text);
// key=value pairs of a query string, decoded, in order; malformed pairs are left out.
std::vector<std::pair<std::string, std::string>> parse_query(std::string_view query);

}  // namespace pipit::net
