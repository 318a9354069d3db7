// A monotonic clock that is cheap to read, but may advance only every 1 to 10 ms. Any thread.
#pragma once
#include <cstdint>

namespace pipit::net {

int64_t coarse_clock_ns();

}  // namespace pipit::net
