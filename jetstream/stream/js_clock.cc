#include "jetstream/stream/js_clock.h"

#include <algorithm>

#include "protocol/to_size.h"

namespace pipit::js {
namespace {

// Two clocks are read one after the other: less than that is no step of one.
constexpr int64_t kSmallestStepNs = 1'000'000;
// Shorter than any duplicate window.
constexpr int64_t kNotedStepNs = 50'000'000;

}  // namespace

JsClock::JsClock(store::Clock& system)
    : system_(system), looked_monotonic_ns_(system.monotonic_ns()), looked_ns_(system.wall_ns()) {}

int64_t JsClock::look() {
  const std::lock_guard lock(mutex_);
  const int64_t monotonic = system_.monotonic_ns(), now = system_.wall_ns();
  const int64_t elapsed = monotonic - looked_monotonic_ns_;
  const int64_t since = now - looked_ns_.load(std::memory_order_relaxed);
  const int64_t step = since - elapsed;
  int64_t ahead = ahead_ns_.load(std::memory_order_relaxed);
  if (step > -kSmallestStepNs && step < kSmallestStepNs) {
    ahead = left_ahead(ahead, now, since);
  } else {
    // What this clock would say if nobody had set the system's.
    const int64_t before = now - step + ahead;
    ahead = may_be_ahead(before - now, now) ? before - now : 0;
    if (now + ahead - before >= kNotedStepNs) {
      const uint64_t count = step_count_.load(std::memory_order_relaxed);
      Step& noted = steps_[to_size(count % steps_.size())];
      noted.monotonic_ns.store(monotonic, std::memory_order_relaxed);
      noted.before_ns.store(before, std::memory_order_relaxed);
      step_count_.store(count + 1, std::memory_order_release);
    }
  }
  looked_monotonic_ns_ = monotonic;
  ahead_ns_.store(ahead, std::memory_order_relaxed);
  looked_ns_.store(now, std::memory_order_release);
  return now + ahead;
}

int64_t JsClock::earliest(int64_t now_ns, int64_t span_ns, uint64_t steps) {
  const int64_t from = system_.monotonic_ns() - span_ns;
  int64_t earliest = now_ns - span_ns;
  const uint64_t oldest = steps - std::min<uint64_t>(steps, steps_.size());
  for (uint64_t i = steps; i > oldest; --i) {
    const Step& step = steps_[to_size((i - 1) % steps_.size())];
    const int64_t at = step.monotonic_ns.load(std::memory_order_relaxed);
    if (at <= from) break;
    earliest = std::min(earliest, step.before_ns.load(std::memory_order_relaxed) - (at - from));
  }
  return earliest;
}

bool JsClock::start_behind(int64_t newest_ns) {
  const int64_t now = look();
  const std::lock_guard lock(mutex_);
  const int64_t more = newest_ns + 1 - now, ahead = ahead_ns_.load(std::memory_order_relaxed);
  if (more <= 1 || !may_be_ahead(ahead + more, now - ahead)) return false;
  ahead_ns_.store(ahead + more, std::memory_order_relaxed);
  return true;
}

}  // namespace pipit::js
