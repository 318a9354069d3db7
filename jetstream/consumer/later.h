// Computes deadlines without overflow. A client may pass the maximum duration to wait forever, and
// that must not yield a time in the past.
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
