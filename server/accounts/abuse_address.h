// IpAddress: what limits for each address go by, and the proxies whose word on an address counts.
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace pipit {

// 16 bytes; an IPv4 address is mapped into them (::ffff:a.b.c.d).
struct IpAddress {
  std::array<uint8_t, 16> bytes{};

  // Nothing: `text` is no address.
  static std::optional<IpAddress> parse(std::string_view text);
  bool is_v4() const;
  // Whom it is counted as. One customer of a provider has a /64 of IPv6 at least.
  IpAddress network() const;
  bool operator==(const IpAddress&) const = default;
};

// An address, or a block of them: "10.0.0.0/8", "fd00::/8", "::1".
struct IpBlock {
  IpAddress first;
  unsigned bits = 128;  // of the mapped form

  static std::optional<IpBlock> parse(std::string_view text);
  bool contains(const IpAddress& address) const;
};

// The host of every peer of a Unix socket, also in trusted_proxies.
inline constexpr std::string_view kUnixPeer = "unix";

// `host` is that of a PeerAddress.
inline bool is_loopback(std::string_view host) {
  return host.starts_with("127.") || host == "::1" || host.starts_with("::ffff:127.");
}

class TrustedProxies {
 public:
  TrustedProxies() = default;
  // Skips texts that are no block: validate_abuse() has refused them.
  explicit TrustedProxies(const std::vector<std::string>& blocks);

  bool empty() const { return blocks_.empty() && !trusts_unix_; }
  bool contain(std::string_view host) const;
  // Whom a trusted proxy speaks for: in `forwarded`, the values of X-Forwarded-For with commas between
  // them, the last address that is no trusted proxy itself. What stands before it is the client's own
  // word. Empty: nobody that can be told.
  std::string client_of(std::string_view forwarded) const;

 private:
  std::vector<IpBlock> blocks_;
  bool trusts_unix_ = false;
};

}  // namespace pipit
