// The distance between data that different threads write, which avoids false sharing.
#pragma once
#include <cstddef>

namespace pipit::net {

inline constexpr size_t kCacheLine = 64;

}  // namespace pipit::net
