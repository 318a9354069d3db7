// BanReader: follows the hub's bucket of bans, creates it if it is missing, and puts its entries in force by Bans::merge().
//
// It alternates between a STREAM.INFO request and two seconds of reading with an OrderedReader. It
// reads from the first entry after a start, after a link outage, and when the bucket was replaced.
//
// Use it on the front's reactor, outside of deliveries.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "pipit/jetstream.h"
#include "server/auth/bans/bans.h"
#include "server/buffers/memory/ledger.h"
#include "server/client/js_api/ordered_reader.h"
#include "server/parts/fronts/bans/ban_bucket.h"

namespace pipit::fronts {

class BanReader {
 public:
  using Entries = std::map<BanKey, BanBucket::Stored>;  // the bans lack their reasons
  // Sequences count within one bucket.
  struct Revision {
    int64_t bucket = 0;  // the Unix time of its creation
    uint64_t seq = 0;
  };
  struct Events {
    // Entries were put in force, or is_current() has become true.
    std::function<void()> on_progress;
    // Receives the bucket's entry count while the reader is current. Return false to read the bucket again.
    std::function<bool(uint64_t count)> on_count;
  };

  BanReader(Front& front, Bans& bans, const BanBucket& bucket, Events events);

  // Begins to read, unless it is reading or the hub cannot be reached. After a failure only this call continues.
  void start();
  // Called when the link is down.
  void stop();

  // True if the reader has caught up since the link came up and the bucket was last replaced.
  bool is_current() const { return is_current_; }
  // Grows whenever is_current() becomes false.
  uint64_t readings() const { return reading_; }
  // True if all that was read is in the table of Bans.
  bool is_merged() const { return unmerged_.empty() && !is_merging_; }
  // What the bucket held when it was read. The reader does not learn of entries that others purge.
  const Entries& entries() const { return entries_; }
  // Changes with entries().
  uint64_t version() const { return version_; }
  int64_t bucket() const { return read_.bucket; }
  // The entry with this sequence is gone.
  void forget(const BanKey& key, uint64_t seq);

  uint64_t lag() const { return (reader_ ? reader_->pending() : 0) + unmerged_.size(); }
  // Why the last attempts have failed; empty: they have not.
  std::string fault() const;

 private:
  void inspect();
  void on_info(const Result<StreamInfo>& info);
  void on_message(const JsApiClient::Answer& message);
  void store(BanEntry entry, uint64_t seq);
  void fail(std::string why);
  void read_again();
  void merge_soon();
  void merge();

  Front& front_;
  Bans& bans_;
  const BanBucket& bucket_;
  const Events events_;

  bool is_running_ = false;
  uint64_t reading_ = 0;
  std::shared_ptr<OrderedReader> reader_;  // null until the bucket is known
  Revision read_;
  uint64_t backlog_end_ = 0;  // the last sequence of the bucket when this reading began
  bool has_caught_up_ = false, is_current_ = false;

  Entries entries_;
  uint64_t version_ = 0;
  MemoryCharge charge_;  // accounts for entries_
  std::vector<BanEntry> unmerged_;
  bool merges_soon_ = false, is_merging_ = false, merges_again_ = false;

  std::string fault_;
  uint32_t failures_ = 0;  // in a row
};

// Returns a function for any thread. It runs `task` on the front's reactor, and tells it whether the front is still open.
// After the server has stopped it does nothing.
std::function<void(std::function<void(bool is_open)> task)> poster_of(Front& front);

}  // namespace pipit::fronts
