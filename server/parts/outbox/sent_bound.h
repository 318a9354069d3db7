// SentBound: the highest sequence that an outbox may have sent. After a restart, later messages need no search at the hub.
//
// The outbox stores the bound in its consumer's metadata before it sends beyond it. One write covers thousands of messages.
// When the link closes, the outbox lowers the bound to the last message that it has sent.
//
// A stale record would cause duplicates, so each of these events invalidates it:
//   a downgrade              Earlier releases replace the metadata when they start.
//   a restore or a repair    The record names the stream's life.
//   a copy of the store      The record has the change time of an empty stamp file.
//   a failed write           The stamp file is deleted durably, which also works on a full disk.
// A disk snapshot or a read-only disk leaves no such trace. So the outbox verifies a loaded bound with one query: see
// select_for_check().
//
// One thread. It creates and examines the stamp file, without an fsync.
#pragma once
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "pipit/result.h"

namespace pipit {

class SentBound {
 public:
  static constexpr const char* kMetadataKey = "_pipit.sent";
  struct Write {
    uint64_t number = 0, bound = 0;
    std::string record;  // for kMetadataKey; empty: the key is removed
  };

  // `folder`: that of the store; empty: it has none. `life` identifies the stream's contents; empty: a confirmed write may not
  // be durable, so no bound is stored.
  void set_store(const std::string& folder, std::string life);
  // Starts with a stream that ends at `last_seq`. Returns the highest sequence that may have been sent.
  uint64_t load(const std::string& record, uint64_t last_seq);

  bool allows(uint64_t seq) const { return seq <= stored_ || (life_.empty() && !is_writing_); }
  void note_sent(uint64_t seq) { sent_ = std::max(sent_, seq); }
  uint64_t sent() const { return sent_; }
  // The bound to write now, if any. `next_seq`: the message to send next; 0: the link is down.
  std::optional<uint64_t> wanted(uint64_t next_seq) const;
  // A write supersedes all earlier ones. After end_write(), the outbox may send up to its bound, even if it has failed.
  Write begin_write(uint64_t bound);
  // True if remove_stamp() must precede end_write(), because the disk may keep an earlier record.
  bool must_remove_stamp(bool is_stored) const;
  void end_write(const Write& write);
  // The disk is writable again, so the next message needs a new write.
  void forget_stored() { stored_ = 0; }
  const std::string& folder() const { return folder_; }
  // [any thread] Invalidates all records in this store. Waits for an fsync.
  static Result<void> remove_stamp(const std::string& folder);

  // True for the first message after the loaded bound that is older than this outbox. The caller then reads the hub's newest
  // message on its subject, and calls end_check().
  bool select_for_check(uint64_t seq);
  uint64_t checked_seq() const { return checked_seq_; }  // 0: no check is running
  void cancel_check() { checked_seq_ = 0; }
  // `seq_at_hub`: the outbox's sequence in that message, or 0. Returns false if the bound was stale; sent() then covers all
  // older messages.
  bool end_check(uint64_t seq_at_hub);

 private:
  std::string record_of(uint64_t bound) const;

  std::string folder_, life_;
  uint64_t sent_ = 0, stored_ = 0;
  uint64_t writes_ = 0;
  bool is_writing_ = false;
  uint64_t loaded_ = 0, unchecked_end_ = 0, checked_seq_ = 0;
};

}  // namespace pipit
