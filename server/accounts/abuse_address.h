// IP addresses for per-address limits, and the proxies that are trusted to report a client's
// address.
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

  // Returns nullopt if `text` is not an IP address.
  static std::optional<IpAddress> parse(std::string_view text);
  bool is_v4() const;
  // The network that limits count this address under. For IPv6 that is the /64, because one
  // customer has at least that range.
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

// `host` has the format of PeerAddress::host.
inline bool is_loopback(std::string_view host) {
  return host.starts_with("127.") || host == "::1" || host.starts_with("::ffff:127.");
}

class TrustedProxies {
 public:
  TrustedProxies() = default;
  // Skips invalid entries, which validate_abuse() has already reported.
  explicit TrustedProxies(const std::vector<std::string>& blocks);

  bool empty() const { return blocks_.empty() && !trusts_unix_; }
  bool contain(std::string_view host) const;
  // Returns the client's address: the last entry of `forwarded` (the comma-separated values of
  // X-Forwarded-For) that is not a trusted proxy. The client can forge earlier entries. Empty: the
  // address cannot be determined.
  std::string client_of(std::string_view forwarded) const;

 private:
  std::vector<IpBlock> blocks_;
  bool trusts_unix_ = false;
};

}  // namespace pipit
