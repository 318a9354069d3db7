#include "server/auth/history_allowance.h"

#include <algorithm>

#include "server/auth/abuse_guard.h"

namespace pipit {
namespace {

// The minimum allowance fits eight reloads of a dashboard with a day of ten sensors, at one reading a minute. Each message
// includes some bytes, so that small messages are limited by their number, and large ones by their size.
constexpr size_t kMinAllowedMessages = 120'000, kIncludedBytes = 512, kMinAllowedBytes = 6 << 20;

// The time in which the allowance regains these messages: at the user's rates, unless the minimum allowance is faster.
double refill_ns(const RateLimits& limits, size_t messages, size_t bytes) {
  const auto at_rate = [](size_t used, int64_t per_second) {
    if (per_second <= 0) return 0.0;
    return static_cast<double>(used) * kNsPerSecond / static_cast<double>(per_second);
  };
  const auto at_minimum = [](size_t used, size_t per_period) {
    return static_cast<double>(used) * HistoryAllowance::kPeriodNs /
           static_cast<double>(per_period);
  };
  const double count_ns = at_minimum(messages, kMinAllowedMessages);
  const double size_ns =
      at_minimum(bytes - std::min(bytes, messages * kIncludedBytes), kMinAllowedBytes);
  return std::max(std::min(at_rate(messages, limits.msgs), count_ns),
                  std::min(at_rate(bytes, limits.bytes), std::max(count_ns, size_ns)));
}

}  // namespace

bool HistoryAllowance::is_repeated(const HistoryRange& range) const {
  return (sent_.size() == kMaxRanges &&
          std::ranges::count(sent_, range.subject, &HistoryRange::subject) == 0) ||
         std::ranges::any_of(sent_, [&range](const HistoryRange& sent) {
           return sent.subject == range.subject && sent.first <= range.last &&
                  range.first <= sent.last;
         });
}

// In the next period nothing counts as repeated.
int64_t HistoryAllowance::wait_ns(const HistoryRange& range, int64_t now_ns) const {
  const int64_t until_ns = std::min(full_at_ns_ - kPeriodNs, ends_ns_);
  return until_ns > now_ns && is_repeated(range) ? until_ns - now_ns : 0;
}

void HistoryAllowance::count(const RateLimits& limits, const HistoryRange& range, size_t messages,
                             size_t bytes, int64_t now_ns) {
  if (now_ns >= ends_ns_) {
    sent_.clear();
    ends_ns_ = now_ns + kPeriodNs;
  }
  if (is_repeated(range)) {
    const double cost_ns = refill_ns(limits, messages, bytes);
    // The debt beyond the allowance is that of one period at most.
    full_at_ns_ = std::min(std::max(full_at_ns_, now_ns) + static_cast<int64_t>(cost_ns),
                           now_ns + 2 * kPeriodNs);
  }
  // Workers that share a consumer each get scattered messages, so a full table closes gaps.
  const bool is_full = sent_.size() == kMaxRanges;
  const auto adjacent = std::ranges::find_if(sent_, [&range, is_full](const HistoryRange& sent) {
    return sent.subject == range.subject &&
           (is_full || (sent.first <= range.last + 1 && range.first <= sent.last + 1));
  });
  if (adjacent != sent_.end()) {
    adjacent->first = std::min(adjacent->first, range.first);
    adjacent->last = std::max(adjacent->last, range.last);
  } else if (!is_full) {
    sent_.push_back(range);
  }
}

}  // namespace pipit
