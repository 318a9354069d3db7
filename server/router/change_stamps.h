// ChangeStamps: counts the changes of one trie, in stripes by what a change can touch.
//
// A pattern bumps one counter: a literal the stripe of its whole text; a wildcard that begins with
// two literal tokens the stripe of these two (so `_INBOX.<id>.*` leaves other inboxes alone); one
// that begins with one literal token the stripe of that; any other the one counter of all subjects.
// A subject reads the four it depends on. Counters only grow, so their sum is unchanged exactly if
// each of them is: the sum is the Stamp.
//
// Busy inboxes soon touch every stripe. So a pattern with a literal first token also bumps a coarse
// stripe of that token. With the counter of all subjects it makes the coarse stamp, which ignores
// changes under other first tokens. A result is valid while either of its two stamps is unchanged.
//
// The first kFirstChanges of a trie count for all subjects, and need no counters of their own: of 10,000
// accounts most have nothing but what the server itself listens to. After restart() the next
// kFirstChanges count for all subjects again.
//
// Orders: the writer changes the trie, then bumps the stripe, the coarse stripe and the version, each
// with release; a reader loads them in the opposite order with acquire, then walks. So what it walks
// is at least as new as the stamps, and each counts all changes of the one that was loaded before it.
#pragma once
#include <atomic>
#include <cstdint>
#include <string_view>

namespace pipit::router {

struct Stamp {
  uint64_t changes = 0;
  friend bool operator==(const Stamp&, const Stamp&) = default;
};

// Where a subject's counters are.
struct StampKey {
  uint16_t literal = 0, first_two = 0, first = 0;
};

class ChangeStamps {
 public:
  static constexpr uint64_t kFirstChanges = 8;

  ChangeStamps() = default;
  ~ChangeStamps();
  ChangeStamps(const ChangeStamps&) = delete;

  // [any thread] `hash`: XXH3 of the subject.
  static StampKey key(std::string_view subject, uint64_t hash);
  Stamp stamp(const StampKey& key) const;
  Stamp coarse_stamp(const StampKey& key) const;
  // Counts every change: as long as it stands still, so do all stamps.
  uint64_t version() const { return version_.load(std::memory_order_acquire); }

  // [writer, after the change] Requires: a pattern that the trie has accepted.
  void bump(std::string_view pattern);
  // [writer] No stamp becomes smaller. Returns the counters, or null if there were none. Readers may
  // still use them: pass them to free_counters() when all readers are done.
  uint64_t* restart();
  static void free_counters(void* counters);

 private:
  Stamp stamp_without_counters() const;

  alignas(64) std::atomic<uint64_t> version_{0};
  std::atomic<uint64_t> first_until_{kFirstChanges};  // the version at which counters are needed
  std::atomic<uint64_t*> counters_{nullptr};          // null during the first changes
};

}  // namespace pipit::router
