// RequestPoll decides whether the shared thread polls briefly before it sleeps: after a request was delivered, for the reply,
// and after that for the next request. Peers that take longer make it try less often, down to once in 64 requests.
//
// One thread.
#pragma once
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace pipit {

class RequestPoll {
 public:
  static constexpr int64_t kLengthNs = 30'000;

  void note_request() { step_ = 0; }

  // Before a sleep. If it is worth a try, calls `poll` and returns true. `poll` returns whether it has found work.
  template <class Poll>
  bool try_poll(const Poll& poll) {
    const size_t step = std::exchange(step_, backoffs_.size());
    if (step == backoffs_.size()) return false;
    Backoff& backoff = backoffs_[step];
    if (backoff.skips > 0) {
      --backoff.skips;
      return false;
    }
    if (poll()) {
      backoff = {};
      step_ = step + 1;
    } else {
      backoff.skips = backoff.length = std::min(2 * backoff.length + 1, kMostSkips);
    }
    return true;
  }

 private:
  static constexpr int kMostSkips = 63;
  struct Backoff {
    int length = 0, skips = 0;
  };

  std::array<Backoff, 2> backoffs_;  // for the reply, and for the next request
  size_t step_ = backoffs_.size();
};

}  // namespace pipit
