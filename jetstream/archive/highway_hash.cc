#include "jetstream/archive/highway_hash.h"

#include <algorithm>
#include <bit>
#include <cstring>

namespace pipit::js::archive {
namespace {

constexpr std::array<uint64_t, 4> kInit0 = {0xdbe6d5d5fe4cce2f, 0xa4093822299f31d0,
                                            0x13198a2e03707344, 0x243f6a8885a308d3};
constexpr std::array<uint64_t, 4> kInit1 = {0x3bd39e10cb0ef593, 0xc0acf169b5f18a8c,
                                            0xbe5466cf34e90c6c, 0x452821e638d01377};

// Moves the bytes of two lanes so that each depends on both, and adds them to two others.
void zip(uint64_t high, uint64_t low, uint64_t& to_high, uint64_t& to_low) {
  const auto byte = [](uint64_t value, int which) { return value >> (8 * which) & 0xff; };
  to_low += byte(low, 3) | byte(high, 4) << 8 | byte(low, 2) << 16 | byte(low, 5) << 24 |
            byte(high, 6) << 32 | byte(low, 1) << 40 | byte(high, 7) << 48 | byte(low, 0) << 56;
  to_high += byte(high, 3) | byte(low, 4) << 8 | byte(high, 2) << 16 | byte(high, 5) << 24 |
             byte(high, 1) << 32 | byte(low, 6) << 40 | byte(high, 0) << 48 | byte(low, 7) << 56;
}

}  // namespace

HighwayHash::HighwayHash(const Key& key) : mul0_(kInit0), mul1_(kInit1) {
  static_assert(std::endian::native == std::endian::little);
  Lanes lanes;
  std::memcpy(lanes.data(), key.data(), sizeof lanes);
  for (size_t i = 0; i < lanes.size(); ++i) {
    v0_[i] = mul0_[i] ^ lanes[i];
    v1_[i] = mul1_[i] ^ std::rotl(lanes[i], 32);
  }
}

void HighwayHash::mix(const Lanes& packet) {
  for (size_t i = 0; i < packet.size(); ++i) {
    v1_[i] += mul0_[i] + packet[i];
    mul0_[i] ^= (v1_[i] & 0xffffffff) * (v0_[i] >> 32);
    v0_[i] += mul1_[i];
    mul1_[i] ^= (v0_[i] & 0xffffffff) * (v1_[i] >> 32);
  }
  zip(v1_[1], v1_[0], v0_[1], v0_[0]);
  zip(v1_[3], v1_[2], v0_[3], v0_[2]);
  zip(v0_[1], v0_[0], v1_[1], v1_[0]);
  zip(v0_[3], v0_[2], v1_[3], v1_[2]);
}

void HighwayHash::take(const char* packet) {
  Lanes lanes;
  std::memcpy(lanes.data(), packet, sizeof lanes);
  mix(lanes);
}

void HighwayHash::add(std::string_view bytes) {
  if (rest_size_ > 0) {
    const size_t part = std::min(bytes.size(), kPacket - rest_size_);
    std::copy_n(bytes.data(), part, rest_.data() + rest_size_);
    rest_size_ += part;
    bytes.remove_prefix(part);
    if (rest_size_ < kPacket) return;
    take(rest_.data());
    rest_size_ = 0;
  }
  for (; bytes.size() >= kPacket; bytes.remove_prefix(kPacket)) take(bytes.data());
  std::ranges::copy(bytes, rest_.data());
  rest_size_ = bytes.size();
}

// Hashes the final, partial packet.
void HighwayHash::take_rest() {
  const size_t size = rest_size_, odd = size & 3, whole = size - odd;
  for (size_t i = 0; i < v0_.size(); ++i) {
    v0_[i] += (uint64_t{size} << 32) + size;
    const auto low = std::rotl(static_cast<uint32_t>(v1_[i]), static_cast<int>(size));
    const auto high = std::rotl(static_cast<uint32_t>(v1_[i] >> 32), static_cast<int>(size));
    v1_[i] = uint64_t{high} << 32 | low;
  }
  std::array<char, kPacket> packet{};
  std::memcpy(packet.data(), rest_.data(), whole);
  const char* const end = rest_.data() + whole;
  if ((size & 16) != 0) {
    std::memcpy(packet.data() + 28, end + odd - 4, 4);
  } else if (odd != 0) {
    packet[16] = end[0];
    packet[17] = end[odd >> 1];
    packet[18] = end[odd - 1];
  }
  take(packet.data());
}

uint64_t HighwayHash::finish() {
  if (rest_size_ > 0) take_rest();
  for (int i = 0; i < 4; ++i)
    mix({std::rotl(v0_[2], 32), std::rotl(v0_[3], 32), std::rotl(v0_[0], 32),
         std::rotl(v0_[1], 32)});
  return v0_[0] + v1_[0] + mul0_[0] + mul1_[0];
}

}  // namespace pipit::js::archive
