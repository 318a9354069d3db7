// SHA-256 by libmd, which needs no TLS library. Any thread.
#pragma once
#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace pipit::proto {

// Digests a text that comes in pieces.
class Sha256 {
 public:
  Sha256();
  ~Sha256();
  void add(std::string_view bytes);
  // Once, at the end.
  std::array<uint8_t, 32> finish();

 private:
  struct State;
  std::unique_ptr<State> state_;
};

std::array<uint8_t, 32> sha256(std::string_view bytes);
std::string hex(const std::array<uint8_t, 32>& digest);
std::string sha256_hex(std::string_view bytes);

}  // namespace pipit::proto
