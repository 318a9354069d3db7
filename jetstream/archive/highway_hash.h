// 64-bit HighwayHash, the checksum in nats-server's files. Pure.
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace pipit::js::archive {

class HighwayHash {
 public:
  using Key = std::array<uint8_t, 32>;

  explicit HighwayHash(const Key& key);

  void add(std::string_view bytes);
  // Returns the hash of everything added. Nothing may be added afterwards.
  uint64_t finish();

 private:
  using Lanes = std::array<uint64_t, 4>;
  static constexpr size_t kPacket = 32;

  void mix(const Lanes& packet);
  void take(const char* packet);
  void take_rest();

  Lanes v0_, v1_, mul0_, mul1_;
  std::array<char, kPacket> rest_{};
  size_t rest_size_ = 0;
};

}  // namespace pipit::js::archive
