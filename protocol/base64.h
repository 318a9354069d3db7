// Base64 with padding (RFC 4648, 4), and its form for URLs.
#pragma once
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace pipit::proto {

void append_base64(std::string& out, std::string_view bytes);
std::string base64_encode(std::string_view bytes);
std::string base64_encode(std::span<const uint8_t> bytes);
// Nothing for a character outside the alphabet or wrong padding. Unused bits of the last character
// may be anything, as in nats-server.
std::optional<std::string> base64_decode(std::string_view text);

// The alphabet for addresses and tokens, without padding (RFC 4648, 5).
std::string base64url_encode(std::string_view bytes);
std::optional<std::string> base64url_decode(std::string_view text);

}  // namespace pipit::proto
