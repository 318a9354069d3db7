// HangWatch finds disk calls and reactors that make no progress, and logs when such a hang begins and ends.
//
// It has no thread. Reactor 0 calls look() for health and monitoring, and the binary's Watchdog
// calls it every second. Long gaps between calls are capped, so that a pause of the whole process
// does not count as a hang.
//
// Any thread, while the reactors and JetStream exist. It waits for no reactor, and never takes the store's lock.
#pragma once
#include <cstdint>
#include <mutex>
#include <string>
#include <vector>

#include "server/parts/monitor/health_reasons.h"
#include "server/parts/monitor/stream_reports.h"

namespace pipit {

struct Broker;

struct Hangs {
  // The hangs that have lasted 30 s. A stuck reactor comes first.
  std::vector<HealthReason> reasons;
  // These are true after 2 s. Monitoring then answers without waiting for the disk or the reactor.
  bool disk_stalls = false, reactor_stalls = false, first_reactor_waits_for_disk = false;

  // A reactor that waits for the disk is not stuck: a restart would not help it.
  bool has_stuck_reactor() const {
    return !reasons.empty() && reasons.front().kind == HealthReason::Kind::reactor_hung;
  }
};

class HangWatch {
 public:
  explicit HangWatch(const Broker& broker) : broker_(broker) {}

  Hangs look();

 private:
  struct DiskCall {
    RunningDiskCall call;
    int64_t stalled_ns = 0;
  };
  struct ReactorState {
    int64_t mark = 0;
    int64_t stalled_ns = 0;
    int64_t stuck_ns = 0;  // the part of stalled_ns that the disk does not explain
  };

  void look_at_disk(int64_t passed_ns, Hangs& hangs);
  void look_at_reactors(int64_t passed_ns, Hangs& hangs);
  void log_changes(const std::vector<HealthReason>& reasons);

  const Broker& broker_;
  std::mutex mutex_;  // protects the members below
  int64_t looked_ns_ = 0;
  std::vector<DiskCall> calls_;
  std::vector<ReactorState> reactors_;
  std::vector<std::string> logged_;
};

}  // namespace pipit
