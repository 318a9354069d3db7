// CopyLedger: connects the streams of an account, which note the messages that MQTT sessions are owed (stream/copy_notes.h), with
// the reader that completes those copies and removes the notes.
//
// Inline, because MQTT is also built without JetStream.
#pragma once
#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "pipit/result.h"

namespace pipit::js {

// Where a stream has put a message.
struct AcceptedMessage {
  std::string stream;
  int64_t created_ns = 0;  // of the stream
  uint64_t seq = 0;
  int64_t ts_ns = 0;
  int64_t expires_ns = 0;  // Unix time, from its Nats-TTL; 0 or INT64_MAX: never
  uint64_t ticket = 0;     // of its append to a file stream; 0: none, or it has committed

  bool has_expired(int64_t now_ns) const { return expires_ns != 0 && expires_ns <= now_ns; }
};

// Why sessions are owed a copy. The values are stored, as the subjects of the notes.
enum class CopyReason : char {
  none = 0,
  routed = 'r',    // the sessions' subscriber receives the publish, too, and copies it
  unrouted = 'u',  // the stream has copied or scheduled the message, and has pipit.mqtt_deliver
  assumed = 'a',   // either kind, while stored sessions are not loaded
};

// A stored message, as sessions have to receive it.
struct OwedMessage {
  AcceptedMessage original;
  std::string subject, headers, payload;
  CopyReason reason = CopyReason::routed;
  int64_t noted_ns = 0;       // Unix time; later subscriptions are not owed the message
  bool keeps_qos = false;     // if it has a device's QoS header, that applies
  bool skips_groups = false;  // shared subscriptions are not owed the message
  bool may_be_queued = true;  // its copies may already exist
  // The stream has stored the message, and no longer has it. Its content is unknown, and its subject may be.
  bool is_deleted = false;
};

struct OwedBatch {
  // Counts a note that was read, and the bytes of its message.
  void count(size_t bytes) {
    --notes_left;
    bytes_left -= static_cast<int64_t>(bytes);
  }
  bool is_full() const { return notes_left == 0 || bytes_left <= 0; }

  size_t notes_left = 0;
  int64_t bytes_left = 0;
  int64_t stale_before_ns = 0;  // notes of earlier runs from before this Unix time are skipped
  std::vector<OwedMessage> messages = {};
};

// The notes of one stream, which have rising numbers.
class CopyBacklog {
 public:
  virtual ~CopyBacklog() = default;
  // [a thread that may wait for the disk] Adds the messages of the notes (after, through] that have no live copy under way, until `batch`
  // is full. Advances `after` past each note that it has dealt with, even if it then fails.
  virtual Result<void> read(uint64_t& after, uint64_t through, OwedBatch& batch) = 0;
  // [the same] Removes the notes up to `through`, without an fsync.
  virtual Result<void> remove(uint64_t through) = 0;

  // The stream sets these. It raises `last_due` before `last_settled`.
  std::atomic<uint64_t> last_settled{0};  // the messages up to this note have committed or failed
  std::atomic<uint64_t> last_due{0};      // no later settled note has to be read
  std::atomic<bool> is_closed{false};
  // The reader sets these. It raises `done_seq` before `last_done`.
  std::atomic<uint64_t> last_done{0};  // the notes up to this one need not be read again
  std::atomic<uint64_t> done_seq{0};   // no message up to this sequence still waits for a copy
  // [the reader] read() sets it: the value for `done_seq` once all that it has returned is dealt with.
  uint64_t read_seq = 0;
};
using CopyBacklogRef = std::shared_ptr<CopyBacklog>;

// Any thread.
class CopyLedger {
 public:
  // `wake` is called with a lock held when take() has notes that are due. It may be null.
  void listen(std::function<void()> wake) {
    const std::lock_guard lock(mutex_);
    wake_ = std::move(wake);
  }
  // The backlog has notes to remove, or with `is_due`, to read.
  void announce(const CopyBacklogRef& backlog, bool is_due) {
    const std::lock_guard lock(mutex_);
    announced_.insert(backlog);
    if (is_due && wake_) wake_();
  }
  void withdraw(const CopyBacklogRef& backlog) {
    const std::lock_guard lock(mutex_);
    announced_.erase(backlog);
  }
  std::set<CopyBacklogRef> take() {
    const std::lock_guard lock(mutex_);
    return std::exchange(announced_, {});
  }

  // Whether a mirror or source should wait for the reader, instead of displacing a message that it has yet to copy.
  bool holds_followers() const { return is_loading || (is_copying && !assumes_interest); }
  // Until unwatch(), wake_followers() calls `wake`, with a lock held.
  void watch(const void* key, std::function<void()> wake) {
    const std::lock_guard lock(mutex_);
    followers_[key] = std::move(wake);
  }
  void unwatch(const void* key) {
    const std::lock_guard lock(mutex_);
    followers_.erase(key);
  }
  // Call it after raising a `last_done`, and when holds_followers() has become false.
  void wake_followers() {
    const std::lock_guard lock(mutex_);
    for (const auto& [key, wake] : followers_) wake();
  }

  // True from the opening of the streams until the first attempt to load their stored sessions has ended.
  std::atomic<bool> is_loading{false};
  // True while there is a reader, and the store accepts its copies.
  std::atomic<bool> is_copying{false};
  // True while stored sessions are not loaded, so that any message may match a subscription.
  std::atomic<bool> assumes_interest{false};
  // Unix time of the latest subscription. No note is dated earlier, even if the clock was set back.
  std::atomic<int64_t> last_subscribed_ns{0};

 private:
  std::mutex mutex_;
  std::function<void()> wake_;
  std::set<CopyBacklogRef> announced_;
  std::map<const void*, std::function<void()>> followers_;
};

}  // namespace pipit::js
