// A hash that stands for a text where a collision would lose something. It has 64 bits on every CPU, unlike std::hash.
// Not cryptographic. Pure.
#pragma once
#include <cstdint>
#include <string_view>

namespace pipit {

// To hash several texts, pass the hash of the one before as `seed`.
uint64_t content_hash(std::string_view text, uint64_t seed = 0);

}  // namespace pipit
