// OutboxBatches: the fast batches (ADR-50) that an outbox has open, at most one for each stream of the hub.
//
// In gap mode `fail` a stream counts the messages of a batch, and stores none after a missing or refused one. The count is
// in the reply subject, so other publishers cannot disturb it, and the hub stores no condition with the message.
//
// The outbox asks for an answer to every message. With fewer answers, the last messages would be in doubt whenever a batch
// expires on a slow link, and each unanswered message would occupy an entry in a service import's table of replies.
//
// Messages of only one batch are in flight at a time. No I/O. One thread.
#pragma once
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace pipit {

class OutboxBatches {
 public:
  struct Sent {
    uint64_t seq = 0;  // in the outbox's stream
    uint32_t attempt = 0;
    uint64_t position = 0;    // in the batch, from 1
    bool is_refused = false;  // so an acknowledgement of later messages does not cover this one
  };
  // Has as many tokens as the results of add().
  static constexpr std::string_view kReplyPattern = "*.*.*.*.*.*";

  // `name` distinguishes these batches from those of all other outboxes and processes. It has no '.', and no upper case.
  explicit OutboxBatches(std::string name) : name_(std::move(name)) {}

  // Call this when no message is in flight. Selects the batch for add(): the stream's open one, unless the hub may have let that
  // expire, or else a new one. `mark` begins its id: see protocol/jetstream/outbox_batch.h.
  void select(uint32_t stream, std::string_view mark, int64_t now_ns);
  // Adds a message, and returns its reply subject without the inbox. `commits`: the message ends the batch.
  std::string add(uint64_t seq, uint32_t attempt, bool commits, int64_t now_ns);
  // Adds nothing more to the selected batch; its answers still count. Returns false if it has failed before.
  bool fail();
  // Forgets all batches and their messages.
  void clear();

  uint32_t stream() const { return stream_; }
  bool has_begun() const { return selected_.count > 0; }
  // `reply`: a result of add(). Returns the message's position; nullopt: it is not of the selected batch.
  std::optional<uint64_t> position_in(std::string_view reply) const;
  // Null: the message is not among unconfirmed().
  Sent* find(uint64_t position);
  // Removes and returns the oldest message, unless its position is above `count`.
  std::optional<Sent> confirm_next(uint64_t count);
  const std::deque<Sent>& unconfirmed() const { return unconfirmed_; }

 private:
  struct Batch {
    std::string prefix;  // of its reply subjects, up to the position
    uint64_t count = 0;
    int64_t usable_until_ns = 0;
  };

  const std::string name_;
  uint64_t last_number_ = 0;
  uint32_t stream_ = 0;
  Batch selected_;
  bool has_failed_ = false;
  std::deque<Sent> unconfirmed_;
  std::map<uint32_t, Batch> others_;  // by stream
};

}  // namespace pipit
