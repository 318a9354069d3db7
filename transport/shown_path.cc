#include "transport/shown_path.h"

#include <algorithm>
#include <cstddef>

#include "protocol/base64.h"

namespace pipit::net {

bool is_key_text(std::string_view value) {
  constexpr size_t kNone = std::string_view::npos, kSeedSize = 58;
  if (value.find("---BEGIN ") != kNone || value.find("---END ") != kNone) return true;
  value.remove_prefix(std::min(value.find_first_not_of(" \t\r\n\"'"), value.size()));
  if (value.starts_with("eyJ")) return value.find(".eyJ") != kNone;
  return value.starts_with('S') &&
         value.substr(0, value.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ234567")).size() ==
             kSeedSize;
}

std::string shown_path(const std::string& path) {
  // The braces in a path, as in ${HOME} or {GUID}, contain no value.
  const size_t after_name = path.find_first_of(":= }", path.find('{'));
  const bool has_block = after_name != std::string::npos && path[after_name] != '}';
  if (is_key_text(path) || path.find('\n') != std::string::npos || has_block)
    return "(text, not a file name)";
  if (path.find("://") != std::string::npos) return shown_url(path);
  // Secret stores often return a key as one line of base64.
  constexpr size_t kShortestKey = 64;
  const bool may_be_key =
      path.size() >= kShortestKey && path.front() != '/' && proto::base64_decode(path).has_value();
  return may_be_key ? "(base64 text, not a file name)" : path;
}

// A password may contain any unescaped character, so the credentials end only at the last '@'.
std::string shown_url(std::string_view text) {
  constexpr size_t kNone = std::string_view::npos;
  const size_t scheme = text.find(':'), query = text.find('?');
  const size_t begin =
      scheme < query && scheme < text.find('@') && text.substr(scheme).starts_with("://")
          ? scheme + 3
          : 0;
  const size_t at = text.rfind('@');
  std::string shown(text.substr(0, begin));
  if (at != kNone) shown += "[REDACTED]";
  // An '@' after a '?' may end a password, or be part of the query.
  if (at != kNone && at > query) return shown;
  shown += text.substr(0, query).substr(at == kNone ? begin : at);
  if (query != kNone) shown += "?[REDACTED]";
  return shown;
}

}  // namespace pipit::net
