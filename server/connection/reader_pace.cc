#include "server/connection/reader_pace.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "pipit/listener.h"

namespace pipit {
namespace {

// The window has to be closed for kStallNs to count as a stall, and for one part in kStalledShare of a sample.
constexpr int64_t kStallNs = kNsPerSecond / 10, kStalledShare = 50;
constexpr int64_t kSampleNs = 5 * kNsPerSecond;
// About what Chromium, nginx and their kernels buffer together. A reader that takes more without a stall has kept up. One
// that reads this much in a second gets recent messages without a limit.
constexpr int64_t kBufferedMax = int64_t{8} << 20;

// Measured in Chromium and nginx: the buffers hold about four times what the reader takes between two stalls.
constexpr int64_t kGapsBuffered = 4;
// The limit is a quarter of the reader's speed until the buffers should be empty, and then half of it. Half leaves room
// for a sample that was too high, and for a reader whose speed varies.
constexpr int64_t kDrainDivisor = 4, kSteadyDivisor = 2;
constexpr int64_t kDrainMaxNs = 300 * kNsPerSecond;
// The unused allowance that a reader can save, so that a burst below the limit passes at once.
constexpr int64_t kSavedMaxNs = kNsPerSecond;

// See ReaderPace::delay_left_. If messages wait for two seconds, kDelayMax lasts for half an hour.
constexpr double kDelayMin = 5, kDelayMax = 3600, kWaitMin = 0.1;
// A limit within kRelapseNs after the last one was lifted lasts kBackoff times as long as that one.
constexpr int64_t kRelapseNs = 600 * kNsPerSecond;
constexpr int kBackoff = 4, kBackoffMax = 16;

double to_seconds(int64_t time_ns) { return static_cast<double>(time_ns) / kNsPerSecond; }

}  // namespace

bool ReaderPace::resumed(Totals totals, int64_t now_ns) {
  if (totals.replaced == at_stall_.replaced ||
      totals.window_full_ns - at_stall_.window_full_ns < kStallNs)
    return false;
  const bool kept_up = stall_ns_ == 0 || written_ - written_at_stall_ > uint64_t{kBufferedMax};
  longest_gap_ns_ = std::max(longest_gap_ns_, now_ns - stall_ns_);
  at_stall_ = totals;
  written_at_stall_ = written_;
  stall_ns_ = now_ns;
  if (!kept_up && now_ns - sample_.begun_ns < kSampleNs) return false;
  if (kept_up) previous_speed_ = 0;
  const bool limited = !kept_up && end_sample(now_ns);
  begin_sample(now_ns);
  return limited;
}

void ReaderPace::begin_sample(int64_t now_ns) {
  if (previous_speed_ == 0) longest_gap_ns_ = 0;
  sample_ = {.begun_ns = now_ns, .written = written_, .window_full_ns = at_stall_.window_full_ns};
}

// The lower of two samples counts, because the kernel enlarges a receive buffer during the first one.
bool ReaderPace::end_sample(int64_t now_ns) {
  const int64_t span_ns = now_ns - sample_.begun_ns;
  const auto speed =
      static_cast<int64_t>(static_cast<double>(written_ - sample_.written) / to_seconds(span_ns));
  const bool slow = speed < kBufferedMax &&
                    at_stall_.window_full_ns - sample_.window_full_ns >= span_ns / kStalledShare;
  const int64_t previous = std::exchange(previous_speed_, slow ? speed : 0);
  if (previous == 0 || previous_speed_ == 0) return false;
  previous_speed_ = 0;
  limit(std::min(previous, speed), now_ns);
  return true;
}

// Lifting the limit for a reader that is still slow delays messages by the backlog, for about as long as the backlog. So
// the limit is lifted when it has caused as much delay itself.
void ReaderPace::limit(int64_t speed, int64_t now_ns) {
  const int64_t backlog_ns = kGapsBuffered * longest_gap_ns_;
  if (!is_limited()) {
    const bool relapse = lifted_ns_ != 0 && now_ns - lifted_ns_ < kRelapseNs;
    backoff_ = relapse ? std::min(backoff_ * kBackoff, kBackoffMax) : 1;
  }
  delay_left_ =
      backoff_ * std::clamp(to_seconds(backlog_ns) * to_seconds(backlog_ns), kDelayMin, kDelayMax);
  speed_ = speed;
  due_ns_ = now_ns;
  drain_until_ns_ = waited_at_ns_ = now_ns + std::min(backlog_ns + backlog_ns / 2, kDrainMaxNs);
}

void ReaderPace::charge(size_t bytes, int64_t now_ns) {
  if (!is_limited()) return;
  const int64_t divisor = now_ns < drain_until_ns_ ? kDrainDivisor : kSteadyDivisor;
  due_ns_ = std::max(due_ns_, now_ns - kSavedMaxNs) +
            static_cast<int64_t>(bytes) * kNsPerSecond * divisor / speed_;
}

bool ReaderPace::waited(int64_t wait_ns, int64_t now_ns) {
  // While the buffers empty, they delay messages more than the limit does.
  if (!is_limited() || now_ns < drain_until_ns_) return false;
  const int64_t span_ns = now_ns - std::exchange(waited_at_ns_, now_ns);
  // The part of the span before the first message began to wait counts at the lowest rate.
  delay_left_ -= std::max(kWaitMin * to_seconds(span_ns),
                          to_seconds(wait_ns) * to_seconds(std::min(wait_ns, span_ns)));
  if (delay_left_ > 0) return false;
  speed_ = 0;
  stall_ns_ = 0;  // a sample that began under the limit would be too low
  lifted_ns_ = now_ns;
  return true;
}

}  // namespace pipit
