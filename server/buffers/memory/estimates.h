// The bytes of things that cannot be counted, from measurements with glibc on 64 bits.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace pipit {

inline constexpr uint64_t kMemoryAtRest = 3 << 20, kMemoryOfReactor = 512 * 1024;
inline constexpr uint64_t kMemoryOfConnection = 2560;
inline constexpr uint64_t kMemoryOfHttpSession = 1536;  // in addition to its connection
// Of a session between OpenSSL, which frees its buffers when it is idle, and mbed TLS; and in addition during its handshake.
inline constexpr uint64_t kMemoryOfTls = 24 * 1024, kMemoryOfTlsHandshake = 32 * 1024;
inline constexpr size_t kMemoryOfReader = 512;  // of history, without the subject
inline constexpr uint64_t kLeastMemoryLimit = 16 << 20;

// What malloc takes for a block of `size` bytes.
constexpr size_t heap_bytes(size_t size) {
  return size == 0 ? 0 : std::max<size_t>((size + 8 + 15) / 16 * 16, 32);
}
// What a std::string of `size` characters takes beside itself.
constexpr size_t string_bytes(size_t size) { return size < 16 ? 0 : heap_bytes(size + 1); }

}  // namespace pipit
