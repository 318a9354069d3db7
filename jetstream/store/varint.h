// Varints for records and consumer states: seven bits per byte, lowest first. Signed values use
// zigzag encoding. Pure functions.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "protocol/to_size.h"

namespace pipit::js {

// `out` has a push_back() for characters.
template <class Text>
void put_varint(Text& out, uint64_t value) {
  for (; value >= 0x80; value >>= 7) out.push_back(static_cast<char>(value | 0x80));
  out.push_back(static_cast<char>(value));
}
template <class Text>
void put_signed(Text& out, int64_t value) {
  put_varint(out, (static_cast<uint64_t>(value) << 1) ^ static_cast<uint64_t>(value >> 63));
}

inline void put_text(std::string& out, std::string_view text) {
  put_varint(out, text.size());
  out += text;
}

// Reads consecutive varints. After the first error, every read returns 0.
class VarintReader {
 public:
  explicit VarintReader(std::string_view text) : rest_(text) {}

  bool at_end() const { return rest_.empty(); }
  bool ok() const { return ok_; }
  size_t left() const { return rest_.size(); }
  // Forced inline, because the linker may choose a copy of number() that was optimised for size.
  [[gnu::always_inline]] char take() {
    if (rest_.empty()) return fail(), '\0';
    const char c = rest_.front();
    rest_.remove_prefix(1);
    return c;
  }
  uint64_t number() {
    uint64_t value = 0;
    for (int shift = 0; shift < 64 && !rest_.empty(); shift += 7) {
      const auto byte = static_cast<unsigned char>(take());
      value |= uint64_t{byte & 0x7fu} << shift;
      if (byte < 0x80) return value;
    }
    fail();
    return 0;
  }
  int64_t signed_number() {
    const uint64_t folded = number();
    return static_cast<int64_t>((folded >> 1) ^ (~(folded & 1) + 1));
  }
  std::string_view bytes(uint64_t size) {
    if (size > rest_.size()) return fail(), std::string_view();
    const std::string_view taken = rest_.substr(0, to_size(size));
    rest_.remove_prefix(taken.size());
    return taken;
  }

  std::string_view text() { return bytes(number()); }

 private:
  void fail() {
    ok_ = false;
    rest_ = {};
  }

  std::string_view rest_;
  bool ok_ = true;
};

}  // namespace pipit::js
