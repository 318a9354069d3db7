#include "protocol/mqtt/packet.h"

#include <algorithm>

#include "protocol/utf8.h"

namespace pipit::proto::mqtt {
namespace {

constexpr size_t kLengthBytes = 4;

bool has_valid_flags(Packet type, uint8_t flags) {
  switch (type) {
    case Packet::publish:
      return true;
    case Packet::pubrel:
    case Packet::subscribe:
    case Packet::unsubscribe:
      return flags == 2;
    default:
      return flags == 0;
  }
}

}  // namespace

Framing read_frame(std::string_view bytes, Frame& out, Version version) {
  if (bytes.empty()) return Framing::need_more;
  const auto first = static_cast<uint8_t>(bytes[0]);
  if (first >> 4 == 0) return Framing::malformed;
  out.type = static_cast<Packet>(first >> 4);
  out.flags = first & 0x0f;
  if (version != Version::v31 && !has_valid_flags(out.type, out.flags)) return Framing::malformed;
  out.body_size = 0;
  for (size_t i = 0; i < kLengthBytes; ++i) {
    if (i + 1 >= bytes.size()) return Framing::need_more;
    const auto next = static_cast<uint8_t>(bytes[i + 1]);
    out.body_size |= static_cast<size_t>(next & 0x7f) << (7 * i);
    if ((next & 0x80) != 0) continue;
    out.header_size = i + 2;
    return Framing::known;
  }
  return Framing::malformed;
}

std::string_view Fields::take(size_t size) {
  if (size > rest_.size()) {
    fail();
    return {};
  }
  const std::string_view taken = rest_.substr(0, size);
  rest_.remove_prefix(size);
  return taken;
}

uint8_t Fields::byte() {
  const std::string_view taken = take(1);
  return taken.empty() ? uint8_t{0} : static_cast<uint8_t>(taken[0]);
}

uint16_t Fields::two_bytes() {
  const uint8_t high = byte();
  return static_cast<uint16_t>(high << 8 | byte());
}

uint32_t Fields::four_bytes() {
  const uint32_t high = two_bytes();
  return high << 16 | two_bytes();
}

uint32_t Fields::number() {
  uint32_t value = 0;
  for (size_t i = 0; i < kLengthBytes; ++i) {
    const uint8_t next = byte();
    value |= static_cast<uint32_t>(next & 0x7f) << (7 * i);
    if ((next & 0x80) == 0) return ok_ ? value : 0;
  }
  fail();
  return 0;
}

std::string_view Fields::binary() { return take(two_bytes()); }

std::string_view Fields::text() {
  const std::string_view taken = binary();
  if (is_text(taken)) return taken;
  fail();
  return {};
}

bool is_text(std::string_view bytes) {
  const auto is_plain = [](char c) { return c >= ' ' && c <= '~'; };
  auto at = std::ranges::find_if_not(bytes, is_plain);
  while (at != bytes.end()) {
    const size_t size = utf8_sequence_size({at, bytes.end()});
    if (size == 0) return false;
    const uint32_t rune = decode_utf8(std::string_view(at, bytes.end()).substr(0, size));
    if (rune <= 0x9f || (rune >= 0xfdd0 && rune <= 0xfdef) || (rune & 0xfffe) == 0xfffe)
      return false;
    at = std::find_if_not(at + static_cast<std::ptrdiff_t>(size), bytes.end(), is_plain);
  }
  return true;
}

}  // namespace pipit::proto::mqtt
