#include "transport/proxy_header.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <string>

#include "transport/platform/address.h"

namespace pipit::net {
namespace {

constexpr std::string_view kTextPrefix = "PROXY ";
constexpr size_t kTextMax = 107;
constexpr std::string_view kShortestText = "PROXY UNKNOWN\r\n";
constexpr std::string_view kSignature("\r\n\r\n\0\r\nQUIT\n", 12);
constexpr size_t kBinaryHead = 16;  // signature, version and command, family, length
constexpr size_t kV4Addresses = 12, kV6Addresses = 36;

ProxyParse bad(ProxyHeader& header, std::string_view fault) {
  header.fault = fault;
  return ProxyParse::bad;
}

ProxyParse more(ProxyHeader& header, size_t missing) {
  header.missing = missing;
  return ProxyParse::need_more;
}

std::string_view take_word(std::string_view& text) {
  text.remove_prefix(std::min(text.find_first_not_of(' '), text.size()));
  const std::string_view word = text.substr(0, text.find(' '));
  text.remove_prefix(word.size());
  return word;
}

bool is_port(std::string_view text, uint16_t& port) {
  const auto [end, fault] = std::from_chars(text.data(), text.data() + text.size(), port);
  return !text.empty() && fault == std::errc() && end == text.data() + text.size();
}

// "TCP4 192.0.2.1 198.51.100.1 56324 443"
ProxyParse parse_text(std::string_view line, ProxyHeader& header) {
  std::array<std::string_view, 6> words;
  for (std::string_view& word : words) word = take_word(line);
  const auto& [family_name, source, target, source_port, target_port, rest] = words;
  if (family_name == "UNKNOWN") return ProxyParse::done;
  if (family_name != "TCP4" && family_name != "TCP6")
    return bad(header, "neither TCP4 nor TCP6 nor UNKNOWN");
  if (target_port.empty() || !rest.empty())
    return bad(header, "expected two addresses and two ports");
  const size_t size = family_name == "TCP4" ? 4 : 16;
  const std::string host = parse_ip(source);
  if (host.size() != size || parse_ip(target).size() != size)
    return bad(header, "not an address of that family");
  uint16_t port = 0, unused = 0;
  if (!is_port(source_port, port) || !is_port(target_port, unused)) return bad(header, "no port");
  header.client = {ip_text(host), port};
  return ProxyParse::done;
}

// Reads one byte at a time, because the bytes after the line belong to the client.
ProxyParse parse_text_line(std::string_view bytes, ProxyHeader& header) {
  if (bytes.size() < kShortestText.size()) return more(header, kShortestText.size() - bytes.size());
  if (bytes.ends_with("\r\n")) {
    const std::string_view line = bytes.substr(kTextPrefix.size());
    return parse_text(line.substr(0, line.size() - 2), header);
  }
  if (bytes.size() >= kTextMax) return bad(header, "the line is too long");
  return more(header, bytes.back() == '\r' ? 1 : std::min<size_t>(2, kTextMax - bytes.size()));
}

ProxyParse parse_binary(std::string_view bytes, ProxyHeader& header) {
  if (bytes.size() < kBinaryHead) return more(header, kBinaryHead - bytes.size());
  const auto byte = [&](size_t i) { return static_cast<uint8_t>(bytes[i]); };
  const size_t length = static_cast<size_t>(byte(14)) << 8 | byte(15);
  const unsigned version = byte(12) >> 4U, command = byte(12) & 15U;
  const unsigned family = byte(13) >> 4U, protocol = byte(13) & 15U;
  if (version != 2) return bad(header, "unsupported version");
  if (command > 1) return bad(header, "unsupported command");
  const bool for_itself = command == 0;
  if (!for_itself && protocol > 2) return bad(header, "unknown transport protocol");
  if (!for_itself && family > 3) return bad(header, "unknown address family");
  // By the specification, the socket's address applies to an unspecified family or protocol, and to a Unix socket.
  const bool has_ip_address = protocol != 0 && (family == 1 || family == 2);
  if (for_itself || !has_ip_address) {
    header.skip = length;
    return ProxyParse::done;
  }
  const size_t addresses = family == 1 ? kV4Addresses : kV6Addresses;
  if (length < addresses) return bad(header, "the addresses are truncated");
  if (bytes.size() < kBinaryHead + addresses)
    return more(header, kBinaryHead + addresses - bytes.size());
  const size_t host_size = family == 1 ? 4 : 16;
  const size_t port_at = kBinaryHead + 2 * host_size;
  const auto port = static_cast<uint16_t>(byte(port_at) << 8 | byte(port_at + 1));
  header.client = {ip_text(bytes.substr(kBinaryHead, host_size)), port};
  header.skip = length - addresses;
  return ProxyParse::done;
}

}  // namespace

ProxyParse parse_proxy_header(std::string_view bytes, ProxyHeader& header) {
  header = {};
  const auto begins = [bytes](std::string_view prefix) {
    const size_t n = std::min(bytes.size(), prefix.size());
    return bytes.substr(0, n) == prefix.substr(0, n);
  };
  // No more than both beginnings have: it may be neither.
  if (!begins(kTextPrefix) && !begins(kSignature)) return ProxyParse::none;
  if (bytes.size() < kTextPrefix.size()) return more(header, kTextPrefix.size() - bytes.size());
  return begins(kTextPrefix) ? parse_text_line(bytes, header) : parse_binary(bytes, header);
}

}  // namespace pipit::net
