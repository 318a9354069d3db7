// DiskWaits: counts how often and how long the publishers of one reactor were paused because the
// disk was behind. One thread.
#pragma once
#include <algorithm>
#include <cstdint>
#include <unordered_map>

namespace pipit {

class Pauses;

struct DiskWaitFigures {
  uint64_t waiting = 0;                  // publishers that are paused now
  uint64_t ended = 0;                    // waits since the start
  int64_t total_ns = 0, longest_ns = 0;  // of the finished waits

  DiskWaitFigures& operator+=(const DiskWaitFigures& other) {
    waiting += other.waiting;
    ended += other.ended;
    total_ns += other.total_ns;
    longest_ns = std::max(longest_ns, other.longest_ns);
    return *this;
  }
};

class DiskWaits {
 public:
  void begin(const Pauses* client, int64_t now_ns) {
    if (since_ns_.emplace(client, now_ns).second) ++figures_.waiting;
  }
  // Does nothing if that client does not wait.
  void end(const Pauses* client, int64_t now_ns) {
    const auto found = since_ns_.find(client);
    if (found == since_ns_.end()) return;
    const int64_t waited_ns = now_ns - found->second;
    since_ns_.erase(found);
    --figures_.waiting;
    figures_ += {0, 1, waited_ns, waited_ns};
  }
  const DiskWaitFigures& figures() const { return figures_; }

 private:
  std::unordered_map<const Pauses*, int64_t> since_ns_;  // few clients ever wait
  DiskWaitFigures figures_;
};

}  // namespace pipit
