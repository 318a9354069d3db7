#include "server/router/token_path.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include <xxhash.h>

namespace pipit::router {
namespace {

// Leaf texts count in 31 bits; no control line comes near.
constexpr size_t kMaxSubjectSize = size_t{1} << 30;

// Sets the top bit of a byte for each dot among the eight bytes from `at` on, the first one lowest.
// Tokens are too short for memchr() to pay. Reads nothing outside `text`.
uint64_t mark_dots(std::string_view text, size_t at) {
  constexpr uint64_t kEachByte = 0x0101010101010101, kLowBits = 0x7f * kEachByte;
  uint64_t word = 0;
  if (std::endian::native == std::endian::little && text.size() >= sizeof word) {
    const size_t from = std::min(at, text.size() - sizeof word);
    std::memcpy(&word, text.data() + from, sizeof word);
    word >>= 8 * (at - from);
  } else {
    for (size_t i = std::min(at + sizeof word, text.size()); i > at; --i)
      word = word << 8 | static_cast<unsigned char>(text[i - 1]);
  }
  word ^= '.' * kEachByte;
  // The sum carries into the top bit of each byte whose low bits are not all zero.
  return ~(((word & kLowBits) + kLowBits) | word | kLowBits);
}

}  // namespace

uint32_t hash_token(std::string_view token, uint64_t seed) {
  return static_cast<uint32_t>(XXH3_64bits_withSeed(token.data(), token.size(), seed)) | 1;
}

bool TokenPath::split(std::string_view subject, uint64_t seed) {
  size_ = 0;
  seed_ = seed;
  text_ = subject.data();
  text_size_ = subject.size();
  if (subject.empty() || subject.size() > kMaxSubjectSize) return false;
  tokens_ = inline_;
  const auto size = static_cast<uint32_t>(subject.size());
  Token* next = tokens_;
  uint32_t begin = 0;
  for (uint32_t at = 0; at < size; at += 8) {
    for (uint64_t dots = mark_dots(subject, at); dots != 0; dots &= dots - 1) {
      const uint32_t end = at + static_cast<uint32_t>(std::countr_zero(dots)) / 8;
      if (end == begin) return false;
      *next++ = {begin, end - begin};
      if (next == inline_ + kInline) [[unlikely]]
        next = move_to_heap();
      begin = end + 1;
    }
  }
  if (begin == size) return false;
  *next++ = {begin, size - begin};
  size_ = static_cast<size_t>(next - tokens_);
  return true;
}

TokenPath::Token* TokenPath::move_to_heap() {
  heap_ = std::vector<Token>(static_cast<size_t>(std::count(text_, text_ + text_size_, '.')) + 1);
  tokens_ = heap_.data();
  return std::copy(inline_, inline_ + kInline, tokens_);
}

bool TokenPath::split_pattern(std::string_view pattern, uint64_t seed) {
  if (!split(pattern, seed)) return false;
  for (size_t i = 0; i + 1 < size_; ++i)
    if (is_fwc(i)) return false;
  return true;
}

}  // namespace pipit::router
