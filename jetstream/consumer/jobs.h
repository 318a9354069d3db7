// Consumer::Jobs: what a consumer does besides, if it has a receiver of dead letters or orders its jobs by keys
// (key_order.h). Other consumers have no such object.
//
// A job that fails becomes exactly one letter, in these steps. One LetterOrder is under way at a time.
// 1. The consumer notes the job as dying, and syncs. The job stays pending, and later acknowledgements change nothing.
// 2. The receiver appends the letter and syncs, unless its store knows the letter's id already (stream/letter_post.h).
// 3. The consumer notes the job as acknowledged, so it may leave its stream.
// After a start or a refusal, dying jobs begin with step 1 again.
//
// A replayed job is pending under its old sequence, and is read from its letter. Its acknowledgement takes the same steps,
// in which step 2 deletes the letter. If it fails again, they run twice: for the new letter, then for the old one.
//
// Owned by the Consumer, on its reactor.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "jetstream/consumer/consumer.h"
#include "jetstream/consumer/dying_jobs.h"
#include "jetstream/consumer/key_order.h"
#include "jetstream/consumer/letter_order.h"
#include "jetstream/consumer/replays.h"

namespace pipit::js {

class Consumer::Jobs {
 public:
  explicit Jobs(Consumer& consumer);

  // -- jobs.cc: the stored state, and dead letters
  // [start] Continues from the records that were written with the consumer's DeliveryState.
  void restore(std::string_view records);
  // Null: it has none any more.
  void set_receiver(SetupRef receiver);
  bool has_receiver() const { return receiver_ != nullptr; }
  // Nothing: it does not order its jobs by keys.
  void set_keys(const std::optional<KeyTokens>& tokens);
  const KeyOrder* keys() const { return keys_ ? &*keys_ : nullptr; }
  // The consumer is deleted or reset. The letters of its dying jobs go on without it.
  void abandon();
  // Call it when a client resets the consumer.
  void reset();

  enum class Ack : uint8_t {
    usual,    // the consumer deals with it
    taken,    // it is dealt with, and may be confirmed
    ignored,  // it is for a job that is still to be delivered, so it must not be confirmed
  };
  Ack take_ack(const AckPlace& place, const AckWord& word);
  // False: there is no receiver.
  bool die(uint64_t seq, Death::Reason reason, std::string_view text = {});
  bool is_dying(uint64_t seq) const { return dying_.find(seq) != nullptr; }
  // Forgets the jobs that are not pending any more.
  void settle();

  // At the end of Consumer::run(). If wants_sync() afterwards, saved() has to follow with the result of a synced note.
  void run(bool goes_on);
  bool wants_sync() const { return wants_sync_; }
  void saved(const Result<store::Ticket>& ticket);
  void finished(const LetterOrder& order);

  // True if encode() has no records.
  bool is_empty() const { return dying_.empty() && replays_.all().empty() && held() == 0; }
  std::string encode() const;
  std::string take_changes();
  size_t memory_bytes() const;
  void describe(JobFigures& figures) const;

  // -- jobs_delivery.cc: jobs that come before the new messages of the stream
  void replay(ReplayOrder& order);
  bool is_replay(uint64_t seq) const { return replays_.letter_of(seq) != 0; }
  // How many jobs it has still to deliver, and whether next() has something to do.
  uint64_t undelivered() const { return replays_.undelivered() + held(); }
  bool has_due() const {
    return replays_.has_queued() || !unknown_.empty() || (keys_ && keys_->has_due());
  }
  uint64_t held() const { return keys_ ? keys_->held() : 0; }
  uint64_t first_held() const { return keys_ ? keys_->first_held() : 0; }
  // Held jobs below this sequence may have left the stream.
  void invalidate(uint64_t below) {
    if (keys_) keys_->invalidate(below);
  }
  // Starts the reads of the store that update the keys, also while no pull request waits.
  void prepare();
  // Stop::budget: `message` is to be delivered, or is null and the caller asks again.
  Stop next(MessageRef& message);
  // Like next(), for the redelivery of a replayed job. `message` is null if its letter was deleted.
  Stop load_again(uint64_t seq, MessageRef& message);
  // Notes the delivery of what next() has returned.
  void deliver(const store::MessageView& job, int64_t now_ns);
  // For the next message of the stream. False: it may be delivered, and begin() follows then.
  bool hold(const store::MessageView& job, int64_t now_ns);
  void begin(const store::MessageView& job, int64_t now_ns) {
    if (keys_) keys_->begin(job.seq, job.subject, now_ns);
  }
  // How many were held since the last one that was not. As many are likely to follow.
  size_t held_in_a_row() const { return held_in_a_row_; }

 private:
  // Runs on another thread. What it returns runs on the reactor, and returns false after a failure.
  using Read = std::function<std::function<bool(Jobs&)>(const StreamSetup& stream)>;

  LetterOrderRef order_of(std::vector<Death> deaths) const;
  void finish(uint64_t seq);
  void drop_replay(uint64_t seq);
  void adopt_given_up();
  void release_dying();
  bool is_pending(uint64_t seq) const;
  bool is_given_up(uint64_t seq) const;
  bool may_be_held(uint64_t seq) const;
  Stop next_replay(MessageRef& message);
  Stop next_of_keys(MessageRef& message);
  bool load_now(KeyOrder::Due job, MessageRef& message);
  void load_far(const std::vector<uint64_t>& seqs, bool are_replays);
  void learn_keys();
  void list_keys(bool counts);
  void read_far(Read read);

  Consumer& consumer_;
  DeliveryState& state_;
  SetupRef receiver_;
  DyingJobs dying_;
  Replays replays_;
  std::optional<KeyOrder> keys_;
  std::vector<uint64_t> unknown_;  // pending jobs whose keys have still to be read
  size_t held_in_a_row_ = 0;
  int64_t recount_ns_ = 0;  // invalid keys are not counted before
  bool wants_sync_ = false;
  LetterOrderRef sending_;  // under way; of its items only the deaths may be read meanwhile
  int64_t retry_ns_ = 0;    // no LetterOrder begins before
  std::string refusal_;     // of the latest one
  uint64_t max_deliver_letters_ = 0, terminated_letters_ = 0;
  int64_t letter_ns_ = 0;
  // The jobs that load_far() has read, kept until the consumer pauses. Null: the stream no longer has the job.
  std::map<uint64_t, MessageRef> loaded_;
  size_t loaded_bytes_ = 0;
};

}  // namespace pipit::js
