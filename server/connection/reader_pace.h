// ReaderPace: limits the bytes per second for a reader that stays slow and acknowledges nothing, such as an EventSource.
//
// A browser or a proxy buffers megabytes. While the server keeps these buffers full, every message is many seconds old
// when it is read. The only sign of this is a stall: the peer's receive window stays closed while newer messages replace
// waiting ones. The bytes between stalls show the reader's speed. The server then sends less than that, and the buffers
// empty. A reader behind a slow network has no stalls, and needs no limit.
//
// Nothing shows that the reader has become faster. So the limit is lifted after a while, and set again if stalls return.
// Times are nanoseconds of one steady clock. One thread.
#pragma once
#include <cstddef>
#include <cstdint>

namespace pipit {

class ReaderPace {
 public:
  // Totals since the connection began.
  struct Totals {
    uint64_t replaced = 0;       // LateMessages::replaced()
    int64_t window_full_ns = 0;  // ByteStream::window_full_ns()
  };

  // Counts all bytes that the stream has taken.
  void wrote(size_t bytes) { written_ += bytes; }
  // Called when a full stream has room again. True: a new limit applies from now on.
  bool resumed(Totals totals, int64_t now_ns);

  bool is_limited() const { return speed_ > 0; }
  // The reader's speed in bytes per second, as measured for the current limit.
  int64_t speed() const { return speed_; }
  // False: messages that may be dropped have to wait.
  bool allows(int64_t now_ns) const { return !is_limited() || due_ns_ <= now_ns; }
  // Counts a message against the limit.
  void charge(size_t bytes, int64_t now_ns);
  // Called about ten times a second while messages wait, with the time for which the first one has waited. True: the
  // limit is lifted.
  bool waited(int64_t wait_ns, int64_t now_ns);

 private:
  // The bytes from the end of one stall to the end of a later one.
  struct Sample {
    int64_t begun_ns = 0;
    uint64_t written = 0;        // written_ at its beginning
    int64_t window_full_ns = 0;  // the total at its beginning
  };

  void begin_sample(int64_t now_ns);
  bool end_sample(int64_t now_ns);
  void limit(int64_t speed, int64_t now_ns);

  uint64_t written_ = 0;

  Totals at_stall_;  // at the end of the last stall
  uint64_t written_at_stall_ = 0;
  int64_t stall_ns_ = 0;  // 0: the next stall begins a measurement
  Sample sample_;
  int64_t previous_speed_ = 0;  // of the sample before; 0: there is none
  int64_t longest_gap_ns_ = 0;  // between the ends of two stalls, in both samples

  int64_t speed_ = 0;           // 0: no limit
  int64_t due_ns_ = 0;          // when the limit has allowed all bytes that were charged
  int64_t drain_until_ns_ = 0;  // until then the limit is lower
  double delay_left_ =
      0;  // until the limit is lifted: seconds, each weighted by the seconds that messages wait
  int64_t waited_at_ns_ = 0;  // delay_left_ was counted until then
  int64_t lifted_ns_ = 0;     // 0: never
  int backoff_ = 1;           // grows when a reader is still slow after its limit was lifted
};

}  // namespace pipit
