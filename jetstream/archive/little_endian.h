// Reads the numbers in nats-server's files: fixed-size little-endian integers, and Go's varints.
// After the first error, every number is 0. Pure.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace pipit::js::archive {

class NumberReader {
 public:
  explicit NumberReader(std::string_view bytes) : rest_(bytes) {}

  bool ok() const { return ok_; }
  std::string_view rest() const { return rest_; }

  uint64_t fixed(size_t bytes) {
    const std::string_view from = take(bytes);
    uint64_t value = 0;
    for (size_t i = 0; i < from.size(); ++i)
      value |= uint64_t{static_cast<unsigned char>(from[i])} << (8 * i);
    return value;
  }
  uint64_t varint() {
    uint64_t value = 0;
    for (uint32_t shift = 0; shift < 64; shift += 7) {
      const std::string_view byte = take(1);
      if (byte.empty()) return 0;
      value |= uint64_t{static_cast<unsigned char>(byte[0]) & 0x7fu} << shift;
      if ((byte[0] & 0x80) == 0) return value;
    }
    return fail(), 0;
  }
  int64_t signed_varint() {
    const uint64_t folded = varint();
    return static_cast<int64_t>(folded >> 1 ^ (~(folded & 1) + 1));
  }
  // Returns an empty view if fewer bytes remain.
  std::string_view take(size_t bytes) {
    if (bytes > rest_.size()) {
      fail();
      return {};
    }
    const std::string_view taken = rest_.substr(0, bytes);
    rest_.remove_prefix(bytes);
    return taken;
  }
  void fail() {
    ok_ = false;
    rest_ = {};
  }

 private:
  std::string_view rest_;
  bool ok_ = true;
};

}  // namespace pipit::js::archive
