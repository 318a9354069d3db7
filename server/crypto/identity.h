// Identities: the one place that makes names nobody else has.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>

#include "pipit/result.h"
#include "transport/platform/random.h"

namespace pipit {

// A server id in the form of an nkey: 56 characters of base32, first 'N', with its checksum. It is
// random and has no private key behind it; nothing of the client protocol asks for one.
std::string make_server_id();

// 22 letters and digits, as clients name their requests and servers their advisories. Any thread.
std::string make_unique_id();

// 15 letters that a client signs to show its key. Any thread.
std::string make_nonce();

using net::fill_random;

// xoshiro256**, seeded from the kernel or, in a simulation, by hand. One thread.
class Random {
 public:
  Random();
  explicit Random(uint64_t seed);
  uint64_t next();
  // 0 <= result < bound, evenly. Requires: bound > 0.
  uint64_t below(uint64_t bound) {
    PIPIT_ASSERT(bound > 0);
    return high_product(next(), bound);
  }

  // The upper 64 bits of a * b. Not every CPU has a type of 128 bits.
  static constexpr uint64_t high_product(uint64_t a, uint64_t b) {
    constexpr uint64_t kLow = UINT32_MAX;
    const uint64_t first = (a >> 32) * (b & kLow) + ((a & kLow) * (b & kLow) >> 32);
    const uint64_t second = (a & kLow) * (b >> 32) + (first & kLow);
    return (a >> 32) * (b >> 32) + (first >> 32) + (second >> 32);
  }

 private:
  uint64_t state_[4];
};

}  // namespace pipit
