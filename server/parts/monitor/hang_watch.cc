#include "server/parts/monitor/hang_watch.h"

#include <algorithm>
#include <utility>

#include "protocol/figure_text.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/parts/monitor/health_log.h"
#include "server/parts/monitor/stream_reports.h"
#include "transport/loop.h"

namespace pipit {
namespace {

constexpr int64_t kHangNs = 30 * kNsPerSecond, kShortHangNs = 2 * kNsPerSecond;
// Health looks every 10 s. After a longer gap, the observer was not running either.
constexpr int64_t kLongestLookGapNs = 11 * kNsPerSecond;

HealthReason hang_reason(HealthReason::Kind kind, std::string text, int64_t stalled_ns) {
  HealthReason reason{kind, std::move(text), {}, {}};
  reason.what = reason.text;
  reason.seen_ns = net::Loop::unix_ns();
  reason.since_ns = reason.seen_ns - stalled_ns;
  return reason;
}

}  // namespace

Hangs HangWatch::look() {
  const std::lock_guard lock(mutex_);
  const int64_t now_ns = net::Loop::now_ns();
  const int64_t passed_ns = std::min(now_ns - std::exchange(looked_ns_, now_ns), kLongestLookGapNs);
  Hangs hangs;
  look_at_disk(passed_ns, hangs);
  look_at_reactors(passed_ns, hangs);
  log_changes(hangs.reasons);
  return hangs;
}

void HangWatch::look_at_disk(int64_t passed_ns, Hangs& hangs) {
  if (broker_.streams == nullptr) return;
  const std::vector<DiskCall> before = std::exchange(calls_, {});
  for (const auto& call : broker_.streams->disk_calls()) {
    const auto known = std::ranges::find_if(
        before, [&call](const DiskCall& each) { return each.call.number == call.number; });
    calls_.push_back({call, known == before.end() ? 0 : known->stalled_ns + passed_ns});
  }
  const auto longest = std::ranges::max_element(calls_, {}, &DiskCall::stalled_ns);
  if (longest == calls_.end()) return;
  hangs.disk_stalls = longest->stalled_ns >= kShortHangNs;
  if (longest->stalled_ns < kHangNs) return;
  HealthReason reason =
      hang_reason(HealthReason::Kind::disk_hung, "The disk does not respond", longest->stalled_ns);
  reason.more = std::string("A call of ") + longest->call.name + " in " + broker_.store_folder +
                " has not returned for " + span_text(longest->stalled_ns) + ".";
  reason.todo = "Check the disk and the kernel log. Streams continue when the call returns.";
  hangs.reasons.push_back(std::move(reason));
}

void HangWatch::look_at_reactors(int64_t passed_ns, Hangs& hangs) {
  reactors_.resize(broker_.reactors.size());
  for (size_t index = reactors_.size(); index-- > 0;) {
    const Pulse& pulse = broker_.reactors[index]->pulse();
    ReactorState& state = reactors_[index];
    if (const int64_t mark = pulse.mark(); mark == Pulse::kAsleep || mark != state.mark) {
      state = {mark};
      continue;
    }
    // The thread of a stalled disk call may hold a lock that the reactor needs.
    const auto is_its_call = [&pulse](const DiskCall& each) {
      return each.call.thread == pulse.thread();
    };
    const bool waits_for_disk = hangs.disk_stalls || std::ranges::any_of(calls_, is_its_call);
    state.stalled_ns += passed_ns;
    if (!waits_for_disk) state.stuck_ns += passed_ns;
    if (state.stalled_ns < kShortHangNs) continue;
    hangs.reactor_stalls = true;
    if (state.stuck_ns < kHangNs) {
      hangs.first_reactor_waits_for_disk = index == 0 && waits_for_disk;
      continue;
    }
    HealthReason reason =
        hang_reason(HealthReason::Kind::reactor_hung,
                    "Reactor " + std::to_string(index) + " is stuck", state.stalled_ns);
    reason.more = "It has not served its clients for " + span_text(state.stalled_ns) + ".";
    reason.todo =
        "Send SIGQUIT to the pipit binary, which writes the stacks of its threads and exits. In an "
        "embedding program, look for a callback that blocks.";
    hangs.reasons.insert(hangs.reasons.begin(), std::move(reason));
  }
}

void HangWatch::log_changes(const std::vector<HealthReason>& reasons) {
  std::vector<std::string> ended = std::exchange(logged_, {});
  for (const HealthReason& reason : reasons) {
    logged_.push_back(health_end_line(reason));
    if (std::erase(ended, logged_.back()) == 0)
      broker_.log.line(LogLevel::error, health_start_line(reason));
  }
  for (const std::string& line : ended) broker_.log.line(LogLevel::info, line);
}

}  // namespace pipit
