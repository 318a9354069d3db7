// Random bytes from the operating system.
#pragma once
#include <cstddef>

namespace pipit::net {

// Good for secrets. Any thread. Aborts on a system that has no source of them.
void fill_random(void* out, size_t size);

}  // namespace pipit::net
