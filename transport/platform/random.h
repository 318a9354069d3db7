// Random bytes from the operating system.
#pragma once
#include <cstddef>

namespace pipit::net {

// Cryptographically secure. Any thread. Aborts if the system has no random source.
void fill_random(void* out, size_t size);

}  // namespace pipit::net
