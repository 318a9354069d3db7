// ReadReceipts: finds out by PING and PONG whether a client has processed what it was sent.
//
// A socket that takes every write does not show this: a browser, a proxy and the kernels between them buffer megabytes,
// which are seconds old when a slow client reaches them. So a PING follows some of the writes, and the client is behind
// while its PONG is overdue. A client that does not answer is never behind. Times are nanoseconds of one steady clock.
// One thread.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace pipit {

class ReadReceipts {
 public:
  // The first PING comes early, so that its round trip is that of the network and not of a backlog.
  static constexpr size_t kFirstBytes = 2 * 1024, kEveryBytes = 32 * 1024;
  // The least time between two PINGs, and how much longer than the shortest round trip a PONG may take.
  static constexpr int64_t kPatienceNs = 100'000'000;
  // After this time the client may have overlooked the PING, and is sent its messages again.
  static constexpr int64_t kLongestWaitNs = 10'000'000'000;

  // Is a PING due after `pending` bytes that are about to be written?
  bool wants_ping(size_t pending, int64_t now_ns) const {
    if (unanswered_ > 0) return false;
    if (!has_answered()) return written_ + pending >= kFirstBytes;
    return written_ + pending >= kEveryBytes && now_ns - asked_ns_ >= kPatienceNs;
  }
  void wrote(size_t bytes) { written_ += bytes; }
  // Of every PING, whatever its purpose, so that each PONG is matched with the right one. `pending`: the bytes up to
  // its end that are not written yet.
  void pinged(size_t pending, int64_t now_ns) {
    if (unanswered_++ > 0) return;
    asked_ns_ = now_ns;
    written_ = 0;
    before_ping_ = pending;
  }
  void ponged(int64_t now_ns) {
    if (unanswered_ == 0 || --unanswered_ > 0) return;
    const int64_t taken_ns = now_ns - asked_ns_;
    shortest_ns_ = std::min(shortest_ns_, taken_ns);
    const bool late = taken_ns - shortest_ns_ > std::max(kPatienceNs, kRoundTrips * shortest_ns_);
    slowness_ = std::clamp(slowness_ + (late ? 1 : -1), 0, kSlow);
    written_ -= std::min(written_, before_ping_);
  }

  bool is_behind(int64_t now_ns) const {
    if (unanswered_ == 0 || !has_answered()) return false;
    const int64_t waited_ns = now_ns - asked_ns_;
    return waited_ns < kLongestWaitNs &&
           (slowness_ == kSlow || waited_ns - shortest_ns_ > kPatienceNs);
  }

 private:
  // At kSlow a client gets nothing after a PING until it has answered. It is then idle for a round trip, so only a delay
  // of several round trips counts: otherwise a distant client that could keep up would stay behind.
  static constexpr int kSlow = 2, kRoundTrips = 4;

  bool has_answered() const { return shortest_ns_ != INT64_MAX; }

  size_t written_ = 0, before_ping_ = 0;  // since the last PING; how many of them came before it
  int64_t asked_ns_ = 0, shortest_ns_ = INT64_MAX;
  uint32_t unanswered_ = 0;
  int slowness_ = 0;  // each very late PONG adds one, and each other one takes one away
};

}  // namespace pipit
