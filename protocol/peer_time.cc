#include "protocol/peer_time.h"

#include <algorithm>

namespace pipit {

const PeerTime& PeerTime::without_pauses() {
  static constexpr PeerTime kNone;
  return kNone;
}

// A sleeping reactor cannot tell when the pause began, so the whole sleep counts in favour of the peers.
void PeerTime::add_pause(int64_t now_ns) {
  if (polled_ns_ != kNever) pauses_[count_++ % kRemembered] = {seen_ns_, now_ns};
}

template <class Visit>
void PeerTime::for_pauses_after(int64_t since_ns, const Visit& visit) const {
  for (size_t age = 1; age <= std::min(count_, kRemembered); ++age) {
    const Interval& pause = pauses_[(count_ - age) % kRemembered];
    if (pause.end_ns <= since_ns) return;
    visit(Interval{std::max(pause.begin_ns, since_ns), pause.end_ns});
  }
}

int64_t PeerTime::paused_ns(int64_t since_ns) const {
  int64_t total_ns = 0;
  for_pauses_after(since_ns, [&](Interval pause) { total_ns += pause.end_ns - pause.begin_ns; });
  return total_ns;
}

int64_t PeerTime::deadline_ns(PeerWait wait) const {
  if (wait.span_ns >= kNever / 2 || wait.since_ns >= kNever / 4) return kNever;
  const int64_t due_ns = wait.since_ns + wait.span_ns;
  int64_t total_ns = 0, limit_ns = std::max<int64_t>(wait.span_ns, 0), earliest_ns = due_ns;
  for_pauses_after(wait.since_ns, [&](Interval pause) {
    if (pause.begin_ns >= due_ns) return;
    total_ns += pause.end_ns - pause.begin_ns;
    limit_ns = std::max(limit_ns, pause.end_ns - pause.begin_ns);
    // Even a nearly expired wait gets some time, so that other reactors can forward what they have received.
    earliest_ns = std::max(earliest_ns, pause.end_ns + std::min(wait.span_ns, kShortestPauseNs));
  });
  return std::max(due_ns + std::min(total_ns, limit_ns), earliest_ns);
}

}  // namespace pipit
