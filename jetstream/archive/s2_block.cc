#include "jetstream/archive/s2_block.h"

#include <algorithm>
#include <cstdint>
#include <cstring>

#include "jetstream/archive/byte_stream.h"
#include "protocol/to_size.h"

namespace pipit::js::archive {
namespace {

// The remaining compressed input. A read past its end returns 0, and records the error.
class BlockBytes {
 public:
  explicit BlockBytes(std::string_view bytes) : left_(bytes) {}

  bool is_over() const { return left_.empty(); }
  bool ok() const { return ok_; }
  // Little endian.
  uint32_t number(size_t bytes) {
    if (left_.size() < bytes) {
      ok_ = false;
      left_ = {};
      return 0;
    }
    uint32_t value = 0;
    for (size_t i = 0; i < bytes; ++i)
      value |= uint32_t{static_cast<unsigned char>(left_[i])} << (8 * i);
    left_.remove_prefix(bytes);
    return value;
  }
  std::string_view take(size_t bytes) {
    if (left_.size() < bytes) ok_ = false;
    const std::string_view taken = left_.substr(0, bytes);
    left_.remove_prefix(taken.size());
    return taken;
  }
  size_t size() const { return left_.size(); }

 private:
  std::string_view left_;
  bool ok_ = true;
};

enum Tag : uint8_t { kLiteral = 0, kCopy1 = 1, kCopy2 = 2, kCopy4 = 3 };

// Returns the length of a copy that reuses the previous offset.
size_t repeated_length(uint32_t code, BlockBytes& in) {
  constexpr size_t kShortest = 4;
  if (code < 5) return code + kShortest;
  constexpr size_t kBeyond[] = {4, 1u << 8, 1u << 16};
  return in.number(code - 4) + kBeyond[code - 5] + kShortest;
}

void copy_forwards(char* to, size_t offset, size_t length) {
  const char* const from = to - offset;
  if (offset >= length) {
    std::memcpy(to, from, length);
    return;
  }
  // The ranges overlap, so the copy reads bytes that it has just written.
  for (size_t i = 0; i < length; ++i) to[i] = from[i];
}

}  // namespace

Result<void> decode_s2_block(std::string_view block, size_t most, std::string& out) {
  const auto corrupt = [] { return archive_fault("a compressed block is corrupt"); };
  BlockBytes in(block);
  uint64_t size = 0;
  for (uint32_t shift = 0;; shift += 7) {
    const uint32_t byte = in.number(1);
    if (!in.ok() || shift > 28) return corrupt();
    size |= uint64_t{byte & 0x7f} << shift;
    if (byte < 0x80) break;
  }
  if (size > most) return archive_fault("a compressed block is larger than the format allows");
  out.resize(to_size(size));
  char* to = out.data();
  char* const end = to + size;
  size_t offset = 0;
  while (!in.is_over()) {
    const uint32_t tag = in.number(1), high = tag >> 2;
    size_t length = high + size_t{1};
    switch (tag & 3) {
      case kLiteral: {
        if (high >= 60) length = to_size(uint64_t{in.number(high - 59)} + 1);
        if (length > in.size() || length > static_cast<size_t>(end - to)) return corrupt();
        std::memcpy(to, in.take(length).data(), length);
        to += length;
        continue;
      }
      case kCopy1: {
        const uint32_t given = (tag & 0xe0) << 3 | in.number(1);
        if (given == 0) {
          length = repeated_length(high & 7, in);
        } else {
          offset = given;
          length = (high & 7) + 4;
        }
        break;
      }
      case kCopy2:
        offset = in.number(2);
        break;
      default:  // kCopy4
        offset = in.number(4);
        break;
    }
    if (!in.ok() || offset == 0 || offset > static_cast<size_t>(to - out.data()) ||
        length > static_cast<size_t>(end - to))
      return corrupt();
    copy_forwards(to, offset, length);
    to += length;
  }
  if (!in.ok() || to != end) return corrupt();
  return {};
}

}  // namespace pipit::js::archive
