// CallbackBacklog decides when publishers wait for the callbacks of an in-process client, and when
// they stop waiting because the client is a slow consumer.
//
// A reactor can read far more messages in a turn than the turn runs callbacks, which is no fault of the client. So an inbox above
// the limit is *full*: it takes each message, the publisher pauses, and callbacks run until there is room again.
// Memory is bounded by the limit, one message of each publisher, and the mail that was on its way.
//
// Meanwhile the callbacks are timed. If they exceed their allowance by kPatienceNs, the client is *slow*: it would set the pace
// of its publishers and of all their other subscribers. Until it has caught up, it is treated like a connection that does not
// read: see check_pending().
//
// A time slice holds only a few slow callbacks, so even a single publisher would overrun them. Therefore a client whose slice
// ends with a quarter of the limit waiting is *throttled*: its publishers pause for one round of callbacks, or until the inbox
// is below that mark. It fills up only if one read of all its publishers brings more messages than a round takes.
//
// One thread. Sizes are bytes.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace pipit {

class CallbackBacklog {
 public:
  // The time budget of one callback.
  static constexpr int64_t kNsPerMessage = 50'000, kNsPerByte = 4;
  static constexpr int64_t kPatienceNs = 250'000'000;
  // Caps the time charged for one callback, because the operating system may have preempted the
  // thread.
  static constexpr int64_t kLongestCallbackNs = 50'000'000;
  static constexpr size_t kCallbacksPerRound = 1536;

  // SIZE_MAX: publishers never wait.
  void set_limit(size_t limit) { limit_ = limit; }
  size_t limit() const { return limit_; }
  // Call this for each message; `pending` includes it. Returns true if its publisher must pause.
  bool fills(size_t pending) {
    if (pending <= limit_) [[likely]]
      return round_left_ > 0;
    state_ = state_ < State::slow ? State::full : State::slow;
    return is_full();
  }
  bool is_full() const { return state_ == State::full; }
  bool pauses_publishers() const { return is_full() || round_left_ > 0; }
  // Returns false if there is no limit.
  bool is_within_limit(size_t pending) const { return pending <= limit_ && limit_ != SIZE_MAX; }
  // Whether a full inbox may wait for the next turn. Publishers that cannot pause, such as streams, keep adding to it.
  bool has_headroom(size_t pending) const { return pending / 4 * 3 <= limit_; }
  // Call this after `ran` callbacks, if the slice is over or the state is not clear.
  void throttle(size_t pending, size_t ran, bool is_slice_over) {
    if (pending <= limit_ / 4 || state_ >= State::slow)
      round_left_ = 0;
    else if (round_left_ > 0)
      round_left_ -= std::min(ran, round_left_);
    else if (is_slice_over)
      round_left_ = kCallbacksPerRound;
  }
  bool is_slow() const { return state_ == State::slow; }
  bool is_clear() const { return state_ == State::clear && round_left_ == 0; }
  // How many of the `pending` bytes have to leave a full inbox before publishers go on.
  size_t excess(size_t pending) const {
    return pending - std::min(pending, limit_ - std::min(limit_ / 4, kRoom));
  }

  // Call this for each callback that ran while the inbox was full.
  void charge(size_t message_size, int64_t taken_ns) {
    charged_bytes_ += message_size;
    const int64_t allowed_ns = kNsPerMessage + kNsPerByte * static_cast<int64_t>(message_size);
    late_ns_ = std::max<int64_t>(late_ns_ + std::min(taken_ns - allowed_ns, kLongestCallbackNs), 0);
    if (late_ns_ > kPatienceNs) give_up();
  }
  // The sum of all sizes that were charged.
  uint64_t charged_bytes() const { return charged_bytes_; }
  // Marks the client as a slow consumer.
  void give_up() {
    state_ = State::slow;
    late_ns_ = 0;
    round_left_ = 0;
  }
  // Call this after callbacks have run; while it is full, at any time.
  void update(size_t pending) {
    if (is_full() ? excess(pending) > 0 : pending > 0) return;
    state_ = state_ == State::slow ? State::recovering : State::clear;
  }

 private:
  // A turn may empty a small inbox however slow the callbacks are. So a slow client has caught up only when its inbox is empty
  // for the second time, and has stayed within the limit in between.
  enum class State : uint8_t { clear, full, slow, recovering };
  // The space to free before publishers resume. More would make turns long, and less would wake the
  // publishers too often.
  static constexpr size_t kRoom = size_t{1} << 20U;

  size_t limit_ = SIZE_MAX;
  size_t round_left_ = 0;  // callbacks; 0: not throttled
  uint64_t charged_bytes_ = 0;
  int64_t late_ns_ = 0;
  State state_ = State::clear;
};

}  // namespace pipit
