#include "server/auth/history_allowance.h"

#include <algorithm>

#include "server/auth/abuse_guard.h"

namespace pipit {
namespace {

bool is_used_up(uint64_t used, int64_t per_second, uint64_t least) {
  constexpr uint64_t kPeriodSeconds = HistoryAllowance::kPeriodNs / kNsPerSecond;
  return per_second > 0 && used >= least &&
         used / kPeriodSeconds >= static_cast<uint64_t>(per_second);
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

int64_t HistoryAllowance::wait_ns(const RateLimits& limits, const HistoryRange& range,
                                  int64_t now_ns) const {
  const bool is_spent = is_used_up(messages_, limits.msgs, kLeastMessages) ||
                        is_used_up(bytes_, limits.bytes, kLeastBytes);
  return is_spent && is_in_use(now_ns) && is_repeated(range) ? ends_ns_ - now_ns : 0;
}

void HistoryAllowance::count(const HistoryRange& range, size_t messages, size_t bytes,
                             int64_t now_ns) {
  if (!is_in_use(now_ns)) {
    *this = {};
    ends_ns_ = now_ns + kPeriodNs;
  }
  if (is_repeated(range)) {
    messages_ += messages;
    bytes_ += bytes;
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
