// WebAddress is a parsed http or https URL.
#pragma once
#include <string>
#include <string_view>

#include "pipit/result.h"

namespace pipit::web {

struct WebAddress {
  bool secure = true;  // https
  std::string host;    // a name or an address, without brackets
  int port = 443;
  std::string path = "/";  // with what follows '?'

  // Returns "https://host:port", and omits a default port.
  std::string origin() const;
  // The URL for errors and logs. It omits the query, which may contain a secret.
  std::string shown() const;
  bool operator==(const WebAddress&) const = default;
  bool same_origin(const WebAddress& other) const {
    return secure == other.secure && host == other.host && port == other.port;
  }
};

// Errc::invalid_argument: the URL is invalid, or contains a user name and password.
Result<WebAddress> parse_web_address(std::string_view text);
// Resolves the link `text` of the page at `base`, like a browser: `text` is a complete address, or
// relative to `base`.
Result<WebAddress> resolve_web_address(const WebAddress& base, std::string_view text);

}  // namespace pipit::web
