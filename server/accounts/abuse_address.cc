#include "server/accounts/abuse_address.h"

#include <algorithm>
#include <charconv>
#include <cstring>

#include "protocol/ascii.h"
#include "transport/platform/address.h"

namespace pipit {
namespace {

constexpr size_t kV4Offset = 12;  // of the IPv4 bytes in a mapped address
constexpr unsigned kV4Bits = 96;  // the prefix length of mapped addresses

// Some proxies add the port: "192.0.2.1:4711", "[2001:db8::1]:4711".
std::string_view without_port(std::string_view text) {
  if (text.starts_with('[')) return text.substr(1, text.find(']') - 1);
  const size_t colon = text.find(':');
  const bool v6 =
      colon != std::string_view::npos && text.find(':', colon + 1) != std::string_view::npos;
  return v6 ? text : text.substr(0, colon);
}

}  // namespace

std::optional<IpAddress> IpAddress::parse(std::string_view text) {
  const std::string ip = net::parse_ip(text);
  if (ip.empty()) return std::nullopt;
  IpAddress address;
  address.bytes.fill(0);
  address.bytes[10] = address.bytes[11] = 0xff;
  std::memcpy(address.bytes.data() + (ip.size() == 4 ? kV4Offset : 0), ip.data(), ip.size());
  return address;
}

bool IpAddress::is_v4() const {
  return std::all_of(bytes.begin(), bytes.begin() + 10, [](uint8_t b) { return b == 0; }) &&
         bytes[10] == 0xff && bytes[11] == 0xff;
}

IpAddress IpAddress::network() const {
  IpAddress network = *this;
  if (!is_v4()) std::fill(network.bytes.begin() + 8, network.bytes.end(), uint8_t{0});
  return network;
}

std::optional<IpBlock> IpBlock::parse(std::string_view text) {
  const size_t slash = text.find('/');
  const std::optional<IpAddress> first = IpAddress::parse(text.substr(0, slash));
  if (!first) return std::nullopt;
  IpBlock block{*first};
  if (slash == std::string_view::npos) return block;
  const std::string_view digits = text.substr(slash + 1);
  const bool v4 = text.substr(0, slash).find(':') == std::string_view::npos;
  const auto [end, fault] =
      std::from_chars(digits.data(), digits.data() + digits.size(), block.bits);
  if (fault != std::errc() || end != digits.data() + digits.size() || block.bits > (v4 ? 32 : 128))
    return std::nullopt;
  if (v4) block.bits += kV4Bits;
  return block;
}

bool IpBlock::contains(const IpAddress& address) const {
  const size_t whole = bits / 8;
  if (!std::equal(first.bytes.begin(), first.bytes.begin() + static_cast<std::ptrdiff_t>(whole),
                  address.bytes.begin()))
    return false;
  const unsigned rest = bits % 8;
  return rest == 0 || ((first.bytes[whole] ^ address.bytes[whole]) >> (8 - rest)) == 0;
}

TrustedProxies::TrustedProxies(const std::vector<std::string>& blocks)
    : trusts_unix_(std::ranges::find(blocks, kUnixPeer) != blocks.end()) {
  for (const std::string& text : blocks)
    if (const std::optional<IpBlock> block = IpBlock::parse(text)) blocks_.push_back(*block);
}

bool TrustedProxies::contain(std::string_view host) const {
  if (host == kUnixPeer) return trusts_unix_;
  if (blocks_.empty()) return false;
  const std::optional<IpAddress> address = IpAddress::parse(host);
  return address && std::ranges::any_of(
                        blocks_, [&](const IpBlock& block) { return block.contains(*address); });
}

std::string TrustedProxies::client_of(std::string_view forwarded) const {
  std::string_view rest = forwarded;
  while (!rest.empty()) {
    const size_t comma = rest.rfind(',');
    const std::string_view last = without_port(
        proto::trimmed(comma == std::string_view::npos ? rest : rest.substr(comma + 1)));
    if (!IpAddress::parse(last)) return {};
    if (!contain(last)) return std::string(last);
    rest = comma == std::string_view::npos ? std::string_view() : rest.substr(0, comma);
  }
  return {};
}

}  // namespace pipit
