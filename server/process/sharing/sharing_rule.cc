#include "server/process/sharing/sharing_rule.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace pipit {

void SharingRule::note_wake(int64_t now_ns) {
  // A long sleep must not hide a burst that follows it.
  if (now_ns - short_.began_ns >= kShortWindowNs && !is_busy(now_ns)) end_short_window(now_ns);
  woke_ns_ = now_ns;
  is_awake_ = true;
}

void SharingRule::note_sleep(int64_t now_ns) {
  awake_ns_ = awake_ns(now_ns);
  is_awake_ = false;
}

ReactorSet SharingRule::note_turn(size_t reactor, int64_t now_ns) {
  turned_ |= only_reactor(reactor);
  if (now_ns - short_.began_ns < kShortWindowNs) return 0;
  const ReactorSet leaving = is_busy(now_ns) ? turned_ : 0;
  end_short_window(now_ns);
  return leaving;
}

bool SharingRule::is_busy(int64_t now_ns) const {
  const int64_t length_ns = now_ns - short_.began_ns;
  return awake_ns(now_ns) - short_.awake_before_ns >= length_ns / 100 * kBusyPercent;
}

void SharingRule::end_short_window(int64_t now_ns) {
  short_ = {now_ns, awake_ns(now_ns)};
  turned_ = 0;
}

ReactorSet SharingRule::review(ReactorSet alone, const WorkTimes& worked_ns, int64_t now_ns) {
  std::vector<std::pair<int64_t, size_t>> loads;
  for (size_t index = 0; index < worked_ns.size(); ++index)
    if ((alone & alone_ & only_reactor(index)) != 0)
      loads.emplace_back(worked_ns[index] - worked_before_ns_[index], index);
  std::ranges::sort(loads);

  int64_t free_ns =
      (now_ns - long_.began_ns) / 100 * kLightPercent - (awake_ns(now_ns) - long_.awake_before_ns);
  ReactorSet returning = 0;
  for (const auto& [load_ns, index] : loads) {
    free_ns -= load_ns;
    if (free_ns > 0) returning |= only_reactor(index);
  }
  long_ = {now_ns, awake_ns(now_ns)};
  alone_ = alone & ~returning;
  worked_before_ns_ = worked_ns;
  return returning;
}

}  // namespace pipit
