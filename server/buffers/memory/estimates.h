// Estimated sizes of objects whose memory cannot be counted directly, measured with 64-bit glibc.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace pipit {

inline constexpr uint64_t kMemoryAtRest = 3 << 20, kMemoryOfReactor = 512 * 1024;
inline constexpr uint64_t kMemoryOfConnection = 2560;
inline constexpr uint64_t kMemoryOfHttpSession = 1536;  // in addition to its connection
// The size of a TLS session, and its extra size during the handshake. The estimate lies between
// OpenSSL, which frees idle buffers, and mbed TLS.
inline constexpr uint64_t kMemoryOfTls = 24 * 1024, kMemoryOfTlsHandshake = 32 * 1024;
inline constexpr size_t kMemoryOfReader = 512;  // a history reader, without its subject
inline constexpr uint64_t kLeastMemoryLimit = 16 << 20;

// The memory that malloc uses for a block of `size` bytes.
constexpr size_t heap_bytes(size_t size) {
  return size == 0 ? 0 : std::max<size_t>((size + 8 + 15) / 16 * 16, 32);
}
// The heap memory of a std::string with `size` characters.
constexpr size_t string_bytes(size_t size) { return size < 16 ? 0 : heap_bytes(size + 1); }

}  // namespace pipit
