// PeerTime decides when a peer has missed a deadline. Every deadline that waits for a peer follows its two rules:
//
//   - A pause of the server extends the waits that it interrupts. Several pauses together extend a wait by at most its own
//     length or the longest of them, so a server that is always late still closes silent peers.
//   - A wait is over only after a poll of the sockets that began after the deadline, because the answer may be in the kernel.
//
// Deadlines that do not depend on a peer, such as token expiry and max_age, must not use this class.
//
// Each reactor owns one, and only its thread uses it. All times are monotonic nanoseconds; the class reads no clock.
// Until an event loop reports to it, it knows no pauses and treats the sockets as always read.
#pragma once
#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

namespace pipit {

// The time that a peer has for an action. A span of more than a century never ends.
struct PeerWait {
  int64_t since_ns = 0, span_ns = 0;
};

class PeerTime {
 public:
  static constexpr int64_t kNever = INT64_MAX;
  // A reactor that runs this much later than planned was paused. Shorter delays are ordinary scheduling.
  static constexpr int64_t kShortestPauseNs = 100'000'000;

  // For code that runs without a reactor.
  static const PeerTime& without_pauses();

  // When the wait ends, given the pauses so far.
  int64_t deadline_ns(PeerWait wait) const;
  // If this returns false, ask again at deadline_ns(). That time may have passed; then ask in the next turn.
  bool is_over(PeerWait wait, int64_t now_ns) const {
    return deadline_ns(wait) <= heard_until_ns(now_ns);
  }
  // The reactor has read the sockets since the returned time.
  int64_t heard_until_ns(int64_t now_ns) const { return std::min(polled_ns_, now_ns); }
  // The total length of the recent pauses after `since_ns`.
  int64_t paused_ns(int64_t since_ns) const;

  // ---- Reports of the reactor and its loop.
  // The reactor is running.
  void note_running(int64_t now_ns) {
    if (now_ns - seen_ns_ - kShortestPauseNs >= sleep_ns_) [[unlikely]]
      add_pause(now_ns);
    seen_ns_ = now_ns;
    sleep_ns_ = 0;
  }
  // After note_running(): the reactor plans to sleep for at most `sleep_ns`, which may be kNever.
  void note_sleep(int64_t sleep_ns) { sleep_ns_ = sleep_ns; }
  // A poll of the sockets that began after `began_ns` has finished.
  void note_poll(int64_t began_ns) { polled_ns_ = began_ns; }

 private:
  struct Interval {
    int64_t begin_ns = 0, end_ns = 0;
  };
  static constexpr size_t kRemembered = 64;

  void add_pause(int64_t now_ns);
  // Visits the part of each pause that lies after `since_ns`, the latest first.
  template <class Visit>
  void for_pauses_after(int64_t since_ns, const Visit& visit) const;

  int64_t seen_ns_ = 0, sleep_ns_ = kNever;
  int64_t polled_ns_ = kNever;
  size_t count_ = 0;                          // the number of pauses so far
  std::array<Interval, kRemembered> pauses_;  // a ring buffer
};

}  // namespace pipit
