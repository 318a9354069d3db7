#include "server/broker/stats.h"

#include <algorithm>

namespace pipit {

std::string lost_text(const MessageCount& lost) {
  return std::to_string(lost.all) + (lost.all == 1 ? " message is" : " messages are") + " lost, " +
         std::to_string(lost.with_qos) + " of them with QoS 1 or 2";
}

std::string shortened(std::string_view text, size_t most) {
  if (text.size() <= most) return std::string(text);
  size_t end = most;
  while (end > 0 && (static_cast<unsigned char>(text[end]) & 0xc0) == 0x80) --end;
  return std::string(text.substr(0, end)) + "\u2026";
}

void SubjectTally::keep(std::string_view its_subject, std::string_view its_account,
                        int64_t now_ns) {
  constexpr size_t kSubjectBytes = 128;
  if (subject != its_subject) subject = shortened(its_subject, kSubjectBytes);
  account = its_account;
  at_ns = now_ns;
}

SubjectTally& SubjectTally::operator+=(const SubjectTally& other) {
  const uint64_t sum = count + other.count;
  if (other.count > 0 && (count == 0 || other.at_ns > at_ns)) *this = other;
  count = sum;
  return *this;
}

void RecentPeak::note(uint64_t sample, int64_t this_minute) {
  if (const auto minute = static_cast<uint32_t>(this_minute); minute != minute_) {
    before_ = minute - minute_ == 1 ? latest_ : 0;
    latest_ = 0;
    minute_ = minute;
  }
  latest_ = static_cast<uint32_t>(std::clamp<uint64_t>(sample, latest_, UINT32_MAX));
}

uint64_t RecentPeak::value(int64_t this_minute) const {
  RecentPeak now = *this;
  now.note(0, this_minute);
  return std::max(now.latest_, now.before_);
}

}  // namespace pipit
