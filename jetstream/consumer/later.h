// Times that lie ahead. Who wants to wait for ever may say so by the longest time there is, which must not end
// up in the past.
#pragma once
#include <algorithm>
#include <cstdint>

#include "pipit/result.h"
#include "protocol/instant.h"

namespace pipit::js {

// Requires: span_ns >= 0.
constexpr Instant later(Instant from, int64_t span_ns) {
  PIPIT_ASSERT(span_ns >= 0);
  return from + (from.ns() < 0 ? span_ns : std::min(span_ns, INT64_MAX - from.ns()));
}

}  // namespace pipit::js
