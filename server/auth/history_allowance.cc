#include "server/auth/history_allowance.h"

#include <algorithm>

#include "server/auth/abuse_guard.h"

namespace pipit {
namespace {

// The time in which the allowance regains `used` messages or bytes.
double refill_ns(size_t used, int64_t per_second, uint64_t least) {
  constexpr double kPeriodSeconds = static_cast<double>(HistoryAllowance::kPeriodNs) / kNsPerSecond;
  if (per_second <= 0) return 0;
  return static_cast<double>(used) * kNsPerSecond /
         std::max(static_cast<double>(per_second), static_cast<double>(least) / kPeriodSeconds);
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
    const double cost_ns = std::max(refill_ns(messages, limits.msgs, kLeastMessages),
                                    refill_ns(bytes, limits.bytes, kLeastBytes));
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
