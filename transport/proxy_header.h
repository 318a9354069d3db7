// The PROXY protocol, versions 1 and 2: a header with the client's address, which a proxy sends
// before the client's first byte.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "transport/byte_stream.h"

namespace pipit::net {

enum class ProxyParse : uint8_t { need_more, none, done, bad };

struct ProxyHeader {
  // For need_more: the most bytes to read next, so that the read ends within the header.
  size_t missing = 0;
  // For done: nullopt if the header carries no IP address, as for a health check or a client on a Unix socket.
  std::optional<PeerAddress> client;
  size_t skip = 0;              // for done: further header bytes to discard
  std::string_view fault = {};  // bad: why; static text
};

// Parses all bytes read so far. Returns `none` if they do not begin with a PROXY header.
ProxyParse parse_proxy_header(std::string_view bytes, ProxyHeader& header);

}  // namespace pipit::net
