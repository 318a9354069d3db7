// NotedCopies: the reader of an account's CopyLedger. It queues the noted messages that SessionCopier does not receive:
//
// - those of earlier runs, whose copies a crash or a stop may have interrupted;
// - those that streams have stored before the sessions were loaded;
// - those that a stream with pipit.mqtt_deliver has mirrored, sourced or scheduled.
//
// It handles one batch at a time, in the order of each stream, and retries while the store is full or failing. Once a second, it
// removes the notes whose copies are stored or abandoned. It counts the abandoned ones, and wakes the mirrors and sources that wait
// for it (jetstream/stream/copy_wait.h).
//
// Owned by the SessionCopier, on the first reactor. Do not call it inside a delivery. No callback runs after the copier has closed.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "jetstream/runtime/copy_ledger.h"
#include "server/buffers/memory/ledger.h"
#include "server/parts/mqtt/sessions/old_progress.h"

namespace pipit {
class Reactor;
}

namespace pipit::mqtt {

class MqttAccount;
class SessionCopier;

class NotedCopies {
 public:
  using Done = std::function<void()>;

  NotedCopies(SessionCopier& copier, Reactor& reactor, MqttAccount& realm);

  // Call it when the copier has the filters of all stored sessions. Calls `done` when the messages that were noted until then are
  // queued, or have to wait for the store.
  void catch_up(const std::optional<OldProgress>& old, Done done);
  // Call it when the ledger has due notes.
  void advance();
  // Call it once a second.
  void tend();
  // The server stops. Calls `done` when the notes of the stored copies are removed. It does not wait for room in the store.
  void stop(Done done);
  void close();

 private:
  // A backlog, and the number of one of its notes.
  using Position = std::pair<js::CopyBacklogRef, uint64_t>;
  struct Batch;
  struct Removal;

  js::CopyLedger& ledger() const;
  Done guarded(Done task) const;
  void take_announced();
  void list_due();
  void address(const std::shared_ptr<Batch>& batch);
  void skip_queued(const std::shared_ptr<Batch>& batch);
  void store(const std::shared_ptr<Batch>& batch);
  void finish(const std::shared_ptr<Batch>& batch);
  void report_delay(const std::string& why);
  void set_copying(bool is_copying);
  void end_catch_up();
  void remove_notes();
  void finish_removal(const std::shared_ptr<Removal>& removal);
  void end_stop();

  SessionCopier& copier_;
  Reactor& reactor_;
  MqttAccount& realm_;
  std::vector<Position> due_;               // to be read up to there, in this order
  std::set<js::CopyBacklogRef> unread_;     // these may have due notes beyond `due_`
  std::set<js::CopyBacklogRef> unremoved_;  // these may have notes to remove
  // Their tasks own them, so they also end if JetStream drops a task.
  std::weak_ptr<Batch> batch_;
  std::weak_ptr<Removal> removal_;
  std::shared_ptr<Batch> failed_;  // `batch_`, while it waits for another attempt
  MemoryCharge batch_bytes_;
  int64_t last_loaded_ns_ =
      0;  // Unix time of the latest stored subscription, if that is in the future
  int64_t old_progress_ns_ = 0;  // OldProgress::stored_ns, until that record is deleted
  bool is_catching_up_ = false;  // `due_` has the notes from before the load
  bool is_stopping_ = false, is_delayed_ = false;
  Done on_caught_up_, on_stopped_;
};

}  // namespace pipit::mqtt
