// FastBatches: what a stream remembers of the fast batches that publishers have open in it
// (ADR-50). Each message is stored as it comes; a batch only counts them, so that a gap is noticed
// and its publisher is answered once for many. One for each stream, on its reactor; nothing
// survives it.
//
// What is decided here is decided when a message comes. That it is stored a publisher is told when
// it is safe: the stream sends these answers behind the messages that they are about.
//
// Bounded by OpenBatches.
#pragma once
#include <array>
#include <cstdint>
#include <list>
#include <string>
#include <string_view>
#include <unordered_map>

#include "jetstream/config/stream_config.h"
#include "jetstream/formats/fast_reply.h"
#include "jetstream/stream/open_batches.h"
#include "protocol/jetstream/api_errors.h"
#include "protocol/peer_time.h"

namespace pipit::js {

struct FastBatch {
  std::string id;
  bool gaps_are_ok = false;
  bool is_from_outbox = false;
  uint16_t flow = 0;  // it is answered after so many messages
  uint16_t flow_max = 0;
  uint64_t taken = 0;     // the sequence that came last
  uint64_t stored = 0;    // the last one of which there is nothing to complain
  uint64_t answered = 0;  // up to which its publisher has an answer
  PeerWait wait;          // for its next message
  bool open = true;

  // The stream's. A batch stays, closed, while something of it is on its way to the disk.
  uint64_t held = 0;      // messages and answers that are, and who looks at it now
  uint64_t safe_seq = 0;  // of the stream: of the newest message that is safe
  bool broken = false;    // one of them was taken back, and gaps are not ok: nothing more is said

  std::list<FastBatch>::iterator place;
};

// What a publisher is told on the way, or at the end.
struct FastAnswer {
  enum class Kind : uint8_t {
    flow,  // stored up to `seq`, the next answer comes after `other` more
    gap,   // `other` was expected, `seq` came
    done,  // the acknowledgement: `seq` messages
  };
  Kind kind = Kind::flow;
  uint64_t seq = 0, other = 0;
};

// {"type":"ack","seq":10,"msgs":5} and the like. Requires: not done.
std::string fast_answer(const FastAnswer& answer);
std::string fast_error(uint64_t seq, const ApiError& error);

// What one message brings about, in order.
class FastAnswers {
 public:
  void add(FastAnswer answer) { each_[count_++] = answer; }
  const FastAnswer* begin() const { return each_.data(); }
  const FastAnswer* end() const { return each_.data() + count_; }
  bool empty() const { return count_ == 0; }

 private:
  std::array<FastAnswer, 2> each_;
  size_t count_ = 0;
};

class FastBatches {
 public:
  static constexpr size_t kOpenMax = 1000;  // unless BatchLimits has another
  static constexpr size_t kIdBytesMax = 64;
  static constexpr uint16_t kFlowMax = 500;  // of all batches of a stream together

  struct Step {
    FastBatch* batch = nullptr;  // null: refused, and `error` says why. Else it is held.
    ApiError error;
    FastAnswers answers;
    bool begins = false;  // its publisher wants to know `flow` at once
    bool stores = false;  // one of stored(), repeated(), refused(), taken_back() has to follow
  };

  explicit FastBatches(OpenBatches& server, const PeerTime& time = PeerTime::without_pauses())
      : server_(server), time_(time) {}
  ~FastBatches() { clear(); }
  FastBatches(const FastBatches&) = delete;
  FastBatches& operator=(const FastBatches&) = delete;

  // A message with such a reply subject. `said`: null if that makes no sense; `bytes`: of headers
  // and payload.
  Step take(const StreamConfig& config, const FastReply* said, std::string_view headers,
            uint64_t bytes, int64_t now_ns);
  // It is on its way, its end may have come.
  FastAnswers stored(FastBatch& batch, const FastReply& said);
  // The stream has it already. If it was to be the only one, the caller ends the batch.
  FastAnswers repeated(FastBatch& batch, const FastReply& said);
  // It will not be stored, of which the publisher is told first.
  FastAnswers refused(FastBatch& batch, const FastReply& said);
  // As if it had not come.
  void taken_back(FastBatch& batch) { --batch.taken; }
  // A batch of which the first message fails, where gaps are not ok, has never been.
  static bool is_stillborn(const FastBatch& batch, const FastReply& said) {
    return !said.gaps_are_ok && batch.taken == 1;
  }

  // Its id is free for another one.
  void close(FastBatch& batch);
  // One thing less holds it.
  void let_go(FastBatch& batch);

  // When run_out() has something to do; 0: there are none.
  int64_t next_ns() const { return open_.empty() ? 0 : time_.deadline_ns(open_.front().wait); }
  // Closes what was left alone for too long. Nobody is told.
  void run_out(int64_t now_ns);
  // Closes everything.
  void clear();
  // Closes the batches that need `allow_batched`.
  void close_except_outboxes();

 private:
  using Batches = std::list<FastBatch>;

  FastBatch* find(std::string_view id, int64_t now_ns);
  FastBatch& begin(const FastReply& said);
  void finish(FastBatch& batch, FastAnswers& answers);
  bool flows(FastBatch& batch, FastAnswers& answers);
  Step ping(FastBatch& batch, const FastReply& said);

  OpenBatches& server_;
  const PeerTime& time_;
  Batches open_;     // who was heard of last stands last
  Batches closing_;  // what is held of others
  std::unordered_map<std::string_view, FastBatch*> by_id_;
};

}  // namespace pipit::js
