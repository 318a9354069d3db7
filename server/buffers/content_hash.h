// A non-cryptographic hash for uses in which a collision would lose data. Unlike std::hash, it has
// 64 bits on every CPU.
#pragma once
#include <cstdint>
#include <string_view>

namespace pipit {

// To hash several strings, pass the previous hash as `seed`.
uint64_t content_hash(std::string_view text, uint64_t seed = 0);

}  // namespace pipit
