#include "transport/platform/random.h"

#include <uv.h>

#include <cstdlib>

namespace pipit::net {

void fill_random(void* out, size_t size) {
  if (uv_random(nullptr, nullptr, out, size, 0, nullptr) != 0) std::abort();
}

}  // namespace pipit::net
