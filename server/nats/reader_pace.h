// ReaderPace: limits the bytes per second for a reader that stays slow and acknowledges nothing, such as an EventSource.
//
// A browser or a proxy buffers megabytes. While the server keeps these buffers full, every message is many seconds old
// when it is read. The only sign of this is a stall: the peer's receive window is full, and newer messages replace
// waiting ones. If stalls continue, the bytes between them are taken as the reader's speed. The server then sends less
// than that, and the buffers empty. A reader that pauses again and again looks the same, and is limited, too.
//
// Nothing shows that the reader has become faster. So the limit expires, and is set again if the stalls return.
// Times are nanoseconds of one steady clock. One thread.
#pragma once
#include <cstddef>
#include <cstdint>

namespace pipit {

class ReaderPace {
 public:
  // Totals since the connection began.
  struct Totals {
    uint64_t replaced = 0;       // ConflationQueue::replaced()
    int64_t window_full_ns = 0;  // ByteStream::window_full_ns()
  };

  // Counts all bytes that the stream has taken.
  void wrote(size_t bytes) { written_ += bytes; }
  // Called when a full stream has room again. True: a limit applies from now on.
  bool resumed(Totals totals, int64_t now_ns);

  bool is_limited(int64_t now_ns) const { return now_ns < limit_.until_ns; }
  // The reader's speed in bytes per second, as measured for the latest limit, and when that limit expires.
  int64_t speed() const { return limit_.speed; }
  int64_t limited_until_ns() const { return limit_.until_ns; }
  // False: messages for keep_newest have to wait.
  bool allows(int64_t now_ns) const { return !is_limited(now_ns) || limit_.due_ns <= now_ns; }
  // Counts a message against the limit.
  void charge(size_t bytes, int64_t now_ns);

 private:
  // The end of a stall.
  struct Mark {
    int64_t time_ns = 0;
    uint64_t written = 0;
  };
  // From the end of one stall to the end of a later one.
  struct Sample {
    int64_t speed = 0;           // bytes per second; 0: the sample is not complete
    int64_t longest_gap_ns = 0;  // between the ends of two stalls
  };
  struct Measurement {
    // Grows during stalls, and shrinks between them. 0: nothing is measured.
    int64_t stalled_ns = 0;
    int64_t begun_ns = 0;
    Mark sample_begin;
    Sample sample, previous;
  };
  struct Limit {
    int64_t speed = 0;
    int64_t due_ns = 0;          // when the limit has allowed all bytes that were charged
    int64_t drain_until_ns = 0;  // until then the limit is lower
    int64_t until_ns = 0;
    int backoff = 1;  // grows each time the reader is still slow after a limit
  };

  // True if the measurement has ended with a limit.
  bool measure(int64_t stall_ns, const Mark& before);
  void limit(const Sample& first, const Sample& second, int64_t now_ns);

  uint64_t written_ = 0;
  Totals totals_;  // at last_stall_
  Mark last_stall_;
  Measurement measurement_;
  Limit limit_;
};

}  // namespace pipit
