// KeyOrder: the jobs of a consumer with pipit.parallel_keys that wait for an earlier job of their
// key. A key is busy while one of its jobs is in progress or waits for a retry. Its later jobs are
// held, and the consumer reads past them.
//
// Held jobs are not listed: they are all jobs of their key from its sequence `from` up to passed(). A key knows the next few
// of them, and the store lists more. So a key takes the same memory however many jobs it holds.
//
// Busy keys are not stored: a start derives them from the pending messages. The exception is a job that *lingers*: its message
// was removed while a worker had it. No I/O. One thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "jetstream/config/job_keys.h"
#include "jetstream/consumer/consumer_stats.h"
#include "jetstream/consumer/held_listing.h"
#include "jetstream/runtime/clock_offset.h"
#include "jetstream/store/varint.h"
#include "protocol/instant.h"

namespace pipit::js {

// Writes the key of a subject into `key`, and returns that. A missing token counts as empty.
const std::string& key_of(const KeyTokens& tokens, std::string_view subject, std::string& key);

class KeyOrder {
 public:
  // The memory charged for an active key, excluding its strings. It includes the list of the next
  // held jobs, which cannot be refused.
  static constexpr size_t kBytesOfKey = 896;

  // `clock` converts its times to the dates of records and figures, and outlives this.
  KeyOrder(KeyTokens tokens, const ClockOffset& clock)
      : tokens_(std::move(tokens)), clock_(clock) {}
  KeyOrder(const KeyOrder&) = delete;

  const KeyTokens& tokens() const { return tokens_; }
  // An upper bound: a job that is deleted in the middle of the stream counts until its turn comes.
  uint64_t held() const { return held_; }
  // The last job that was held.
  uint64_t passed() const { return passed_; }
  // No held job lies below this sequence; 0: none is held. It looks at all keys.
  uint64_t first_held() const;
  bool holds(uint64_t seq, std::string_view subject) const;
  size_t memory_bytes() const { return bytes_; }
  void describe(JobFigures& figures) const;

  // These hold the stream's next job, or a replayed one. They return false if it may be delivered
  // now.
  bool hold(uint64_t seq, std::string_view subject, Instant now);
  bool hold_replay(uint64_t seq, std::string_view subject);
  // Call these when a job starts and stops being pending.
  void begin(uint64_t seq, std::string_view subject, Instant now);
  void end(uint64_t seq);
  // If the job has begun and not ended, it keeps its key until end(), or until end_lingering() has reached that time.
  void linger(uint64_t seq, Instant until);
  void end_lingering(Instant now);
  // Returns the earliest end of a linger(), or none if no job lingers.
  Instant first_linger() const { return by_end_.empty() ? Instant() : by_end_.begin()->first; }

  // The next job of a free key.
  struct Due {
    uint64_t seq = 0;  // 0: it has to be listed first
    bool is_replay = false;
  };
  bool has_due() const { return !free_.empty(); }
  // These three need has_due(). upcoming() returns next() and the jobs of the same kind that may follow it.
  Due next() const { return due_of(free_.begin()->second->second); }
  std::vector<uint64_t> upcoming(size_t most) const;
  void pop();

  // Jobs below this sequence may have left the stream, so their keys have to be counted again. That may wait.
  void invalidate(uint64_t below);
  bool has_invalid() const { return !invalid_.empty(); }
  // Returns queries for some invalid keys if `counts` is set, and otherwise for the first free
  // keys. Do not hold or pop jobs until listed() has received the results.
  std::vector<HeldListing> wanted_listings(bool counts) const;
  void listed(const std::vector<HeldListing>& listings);
  // Damage has destroyed the messages after `last_seq`.
  void roll_back(uint64_t last_seq);

  // As in PendingDeadLetters. apply() returns false for a kind of record that is not its own.
  // `ahead_ns` as in DeliveryState::use_clock().
  void encode(std::string& out) const;
  void take_changes(std::string& out);
  bool apply(char kind, VarintReader& reader, int64_t ahead_ns);

 private:
  struct Key;
  using Entry = std::pair<const std::string, Key>;
  // Replayed jobs come first, then the lowest sequence.
  using FreeKeys = std::multimap<std::pair<bool, uint64_t>, Entry*>;
  struct Key {
    uint64_t pending = 0;  // above 1 only for jobs from before ordering was enabled
    uint64_t job = 0;      // the key's latest pending job
    Instant since;         // when that job began to block others
    uint64_t held = 0, from = 0;
    std::vector<uint64_t> next;  // the first held jobs
    std::vector<uint64_t> replays;
    std::string prefix;  // of the subjects of all held jobs, which speeds up the search for them
    bool is_literal = false, is_invalid = false, has_changed = false;
    bool is_short = false;  // it is in `short_`
    std::optional<FreeKeys::iterator> place;

    bool is_active() const { return pending > 0 || held > 0 || !replays.empty(); }
  };

  static Due due_of(const Key& key);
  Entry& entry_of(const std::string& text);
  void set_held(Entry& entry, uint64_t held);
  void set_prefix(Key& key, std::string_view prefix, bool is_literal);
  bool is_narrow(const Key& key) const;
  void update(Entry& entry);
  void begin(uint64_t seq, Entry& entry, Instant now);
  HeldListing listing_of(const Entry& entry, bool counts) const;
  void set_lingering(uint64_t seq, Instant until);
  void write_lingering(std::string& out, uint64_t seq, Instant until) const;
  void apply_lingering(VarintReader& reader, int64_t ahead_ns);
  void write(std::string& out, const Entry& entry) const;

  const KeyTokens tokens_;
  const ClockOffset& clock_;
  std::unordered_map<std::string, Key> keys_;
  std::unordered_map<uint64_t, Entry*> pending_;
  FreeKeys free_;  // keys with deliverable jobs and no pending job
  std::vector<Entry*> changed_, invalid_;
  std::unordered_set<Entry*> short_;       // they are not narrow, and know few of their held jobs
  std::map<uint64_t, Instant> lingering_;  // end times, by sequence
  std::set<std::pair<Instant, uint64_t>> by_end_;  // the same, by that time
  std::string linger_changes_;
  uint64_t held_ = 0, passed_ = 0;
  size_t bytes_ = 0;
  mutable std::string text_;  // the key that is looked up; it saves an allocation
};

}  // namespace pipit::js
