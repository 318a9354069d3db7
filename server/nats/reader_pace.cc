#include "server/nats/reader_pace.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "pipit/listener.h"

namespace pipit {
namespace {

// The window has to be full for this time in total since the last stall.
constexpr int64_t kStallMinNs = kNsPerSecond / 10;
// A reader stays slow if its stalls add up to more than kStalledNs. One stall counts for at most kStallMaxNs, so three
// pauses of any length are not enough. One part in kForgivenShare of the time between stalls is subtracted.
constexpr int64_t kStalledNs = 15 * kNsPerSecond, kStallMaxNs = kStalledNs / 3,
                  kForgivenShare = 100;
constexpr int64_t kSampleMinNs = 5 * kNsPerSecond;
// What Chromium, nginx and their kernels usually buffer together. A reader that reads this much in a second needs no limit.
// One that takes more without a stall has kept up, unless the next stall takes one part in kGrownShare of the time: then
// a kernel has only enlarged its buffer.
constexpr int64_t kBufferedMax = int64_t{8} << 20, kGrownShare = 5;

// The limit is a quarter of the reader's speed until the buffers should be empty, and then half of it. Half leaves room
// for a sample that was too high, and for a reader whose speed varies.
constexpr int64_t kDrainDivisor = 4, kSteadyDivisor = 2;
// In Chromium and nginx the buffers held four to six times what the reader took between two stalls.
constexpr int64_t kDrainGaps = 8, kDrainMaxNs = 300 * kNsPerSecond;
// A reader saves its unused allowance, so that a burst below the limit passes at once. A large message delays the
// following ones, but not for longer than kDebtMaxNs.
constexpr int64_t kSavedMaxNs = kNsPerSecond, kDebtMaxNs = 5 * kNsPerSecond;

// If the reader is still slow when the limit expires, its buffers fill again. It then gets old messages for at least as
// long as the measurement took, so the limit lasts for kLimitFactor times that.
constexpr int64_t kLimitFactor = 20, kLimitMaxNs = 1800 * kNsPerSecond;
// A limit is lifted early if a stall takes one part in kLiftShare of the time since the last one.
constexpr int64_t kLiftShare = 20;
// Each limit that begins within kRelapseNs after the last one expired multiplies that time by kBackoff.
constexpr int64_t kRelapseNs = 1800 * kNsPerSecond;
constexpr int kBackoff = 4, kBackoffMax = 16;

}  // namespace

bool ReaderPace::resumed(Totals totals, int64_t now_ns) {
  const int64_t stall_ns = totals.window_full_ns - totals_.window_full_ns;
  if (totals.replaced == totals_.replaced || stall_ns < kStallMinNs) return false;
  totals_ = totals;
  const Mark before = std::exchange(last_stall_, {now_ns, written_});
  if (now_ns < limit_.drain_until_ns) return false;
  if (is_limited(now_ns)) {
    if (stall_ns < (now_ns - before.time_ns) / kLiftShare) return false;
    // The buffers stay full in spite of the limit, so lifting it delays nothing. A sample under it would be too low.
    limit_ = {};
  }
  return measure(stall_ns, before);
}

bool ReaderPace::measure(int64_t stall_ns, const Mark& before) {
  Measurement& state = measurement_;
  const int64_t gap_ns = last_stall_.time_ns - before.time_ns;
  const int64_t counted_ns = std::min(stall_ns, kStallMaxNs);
  state.stalled_ns -= std::max<int64_t>(gap_ns - stall_ns, 0) / kForgivenShare;
  const bool kept_up =
      written_ - before.written > uint64_t{kBufferedMax} && stall_ns < gap_ns / kGrownShare;
  if (state.stalled_ns <= 0 || kept_up) {
    state = {};
    state.stalled_ns = counted_ns;
    state.begun_ns = last_stall_.time_ns;
    state.sample_begin = last_stall_;
    return false;
  }
  state.stalled_ns = std::min(state.stalled_ns + counted_ns, 2 * kStalledNs);
  state.sample.longest_gap_ns = std::max(state.sample.longest_gap_ns, gap_ns);
  const int64_t span_ns = last_stall_.time_ns - state.sample_begin.time_ns;
  if (span_ns < kSampleMinNs) return false;

  state.sample.speed =
      static_cast<int64_t>(written_ - state.sample_begin.written) * 1000 / (span_ns / kNsPerMs);
  state.sample_begin = last_stall_;
  const Sample second = std::exchange(state.sample, {}),
               first = std::exchange(state.previous, second);
  const auto is_slow = [](const Sample& sample) {
    return sample.speed > 0 && sample.speed < kBufferedMax;
  };
  if (state.stalled_ns <= kStalledNs || !is_slow(first) || !is_slow(second)) return false;
  limit(first, second, last_stall_.time_ns);
  state = {};
  return true;
}

// The lower of two samples counts, because a sample is too high if the kernel has enlarged a buffer during it.
void ReaderPace::limit(const Sample& first, const Sample& second, int64_t now_ns) {
  const int64_t gap_ns = std::max(first.longest_gap_ns, second.longest_gap_ns);
  const int64_t measured_ns = now_ns - measurement_.begun_ns;
  const bool relapse = limit_.until_ns != 0 && now_ns - limit_.until_ns < kRelapseNs;
  limit_.backoff = relapse ? std::min(limit_.backoff * kBackoff, kBackoffMax) : 1;
  limit_.speed = std::min(first.speed, second.speed);
  limit_.due_ns = now_ns;
  limit_.drain_until_ns = now_ns + std::min(kDrainGaps * gap_ns, kDrainMaxNs);
  limit_.until_ns =
      limit_.drain_until_ns + limit_.backoff * std::min(kLimitFactor * measured_ns, kLimitMaxNs);
}

void ReaderPace::charge(size_t bytes, int64_t now_ns) {
  if (!is_limited(now_ns)) return;
  const int64_t divisor = now_ns < limit_.drain_until_ns ? kDrainDivisor : kSteadyDivisor;
  const int64_t cost_ns = static_cast<int64_t>(bytes) * kNsPerSecond / limit_.speed * divisor;
  limit_.due_ns =
      std::min(std::max(limit_.due_ns, now_ns - kSavedMaxNs) + cost_ns, now_ns + kDebtMaxNs);
}

}  // namespace pipit
