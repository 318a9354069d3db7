// ReadReceipts: finds out by PING and PONG whether a client has processed what it was sent.
//
// A socket that takes every write does not show this: a browser, a proxy and the kernels between them buffer megabytes,
// which are seconds old when a slow client reaches them. So a PING follows some of the writes, and the client is behind
// while its PONG takes much longer than the round trip of the network. A client that does not answer is never behind.
// Times are nanoseconds of one steady clock. One thread.
//
// Every NATS client answers a PING after the messages before it, so no client has to change. Rejected: a fixed window
// of bytes, which would limit the rate of distant clients that keep up.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace pipit {

class ReadReceipts {
 public:
  // The first PING comes early, so that its round trip is that of the network and not of a backlog.
  static constexpr size_t kFirstBytes = 2 * 1024, kEveryBytes = 32 * 1024;
  // The least time between two such PINGs, and how much longer than the round trip a PONG may take.
  static constexpr int64_t kPatienceNs = 100'000'000;
  // After this time the client may have overlooked the PING, and is sent its messages again.
  static constexpr int64_t kLongestWaitNs = 10'000'000'000;

  // True if a PING is due after `pending` bytes that are about to be written.
  bool wants_ping(size_t pending, int64_t now_ns) const {
    if (unanswered_ > 0) return false;
    if (!has_answered()) return written_ + pending >= kFirstBytes;
    return written_ + pending >= kEveryBytes && now_ns - asked_ns_ >= kPatienceNs;
  }
  void wrote(size_t bytes) { written_ += bytes; }
  // Called for every PING, whatever its purpose, so that each PONG is matched with the right one. `pending`: the bytes up
  // to its end that are not written yet.
  void pinged(size_t pending, int64_t now_ns) {
    if (unanswered_++ > 0) return;
    asked_ns_ = now_ns;
    written_ = 0;
    before_ping_ = pending;
  }
  // True: the caller has to send another PING at once, to measure the round trip.
  [[nodiscard]] bool ponged(int64_t now_ns) {
    if (unanswered_ == 0 || --unanswered_ > 0) return false;
    written_ -= std::min(written_, before_ping_);
    const int64_t taken_ns = now_ns - asked_ns_;
    if (measuring_ > 0)
      measure(taken_ns, now_ns);
    else
      judge(taken_ns, now_ns);
    return measuring_ > 0;
  }

  bool is_behind(int64_t now_ns) const {
    if (unanswered_ == 0 || !has_answered()) return false;
    const int64_t waited_ns = now_ns - asked_ns_;
    return waited_ns < kLongestWaitNs &&
           (measuring_ > 0 || slowness_ == kSlow || waited_ns - round_trip_ns_ > kPatienceNs);
  }

 private:
  // At kSlow a client gets nothing after a PING until it has answered. It is then idle for a round trip, so only a delay
  // of several round trips counts: otherwise a distant client that could keep up would stay behind.
  static constexpr int kSlow = 2, kRoundTrips = 4;
  // Late PONGs may also mean that the network has become slower. So the round trip is measured again, by two PINGs while
  // messages wait: the first empties the buffers. It is done at most once in kMeasureEveryNs.
  static constexpr int kMeasuringPings = 2;
  static constexpr int64_t kMeasureEveryNs = 2'000'000'000;

  bool has_answered() const { return round_trip_ns_ != INT64_MAX; }

  void judge(int64_t taken_ns, int64_t now_ns) {
    round_trip_ns_ = std::min(round_trip_ns_, taken_ns);
    const int64_t delay_ns = taken_ns - round_trip_ns_;
    const bool late = delay_ns > kPatienceNs;
    const bool very_late = late && delay_ns > kRoundTrips * round_trip_ns_;
    slowness_ = std::clamp(slowness_ + (very_late ? 1 : -1), 0, kSlow);
    if (std::exchange(was_late_, late) && late && now_ns >= measure_from_ns_)
      measuring_ = kMeasuringPings;
  }
  void measure(int64_t taken_ns, int64_t now_ns) {
    round_trip_ns_ = measuring_ == kMeasuringPings ? taken_ns : std::min(round_trip_ns_, taken_ns);
    --measuring_;
    measure_from_ns_ = now_ns + kMeasureEveryNs;
  }

  size_t written_ = 0, before_ping_ = 0;  // since the last PING; how many of them came before it
  int64_t asked_ns_ = 0, measure_from_ns_ = 0;
  int64_t round_trip_ns_ = INT64_MAX;  // the shortest since it was measured
  uint32_t unanswered_ = 0;
  int slowness_ = 0;   // each very late PONG adds one, and each other one takes one away
  int measuring_ = 0;  // PONGs still needed to measure the round trip
  bool was_late_ = false;
};

}  // namespace pipit
