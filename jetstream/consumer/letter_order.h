// LetterOrder: the dead letters to store or delete for one consumer, and the results. It passes
// between threads, and one thread uses it at a time.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "jetstream/setup/consumer_setup.h"
#include "jetstream/setup/stream_setup.h"

namespace pipit::js {

// The minimum time for which the store remembers the id of a deleted dead letter.
inline constexpr int64_t kLetterIdLifeNs = int64_t{24} * 3600 * 1'000'000'000;
inline constexpr size_t kLettersAtOnce = 512;

struct Death {
  // The numeric values are part of the stored format.
  enum class Reason : uint8_t {
    max_deliver,
    terminated,
    acknowledged,  // a replayed job is done, so only its dead letter has to be deleted
  };

  // In order of execution. The first two need no space, and the first one frees space.
  enum class Kind : uint8_t { deletion, replacement, first_letter };

  uint64_t seq = 0;     // of the job in its stream, or the id of its replay
  uint64_t number = 0;  // the Unix time in nanoseconds, or a little more; unique in the consumer
  Reason reason = Reason::max_deliver;
  uint64_t deliveries = 0;
  std::string text = {};  // what followed +TERM
  // These flags are not stored. Without is_parked, the DeliveryState lists the job in given_up().
  bool is_replay = false, is_parked = false;

  Kind kind() const {
    if (reason == Reason::acknowledged) return Kind::deletion;
    return is_replay ? Kind::replacement : Kind::first_letter;
  }
};

// The streams that list one consumer in pipit.dead_letters_of.
struct DeadLetterStreams {
  SetupRef receiver = {};  // stores new dead letters; may be null
  // Lists the whole queue, while `receiver` names the consumer. It may have older letters, which can be replayed.
  SetupRef shadowed = {};
  bool is_deleted =
      true;  // false: if a former receiver is missing here, an update has taken the entry out

  // Returns the stream with this StreamSetup::life_ns(), or null if neither has it.
  SetupRef find(int64_t life_ns) const {
    if (receiver && receiver->life_ns() == life_ns) return receiver;
    return shadowed && shadowed->life_ns() == life_ns ? shadowed : nullptr;
  }
};

// Returns why `receiver` can never store the queue's dead letters, or an empty string.
inline std::string_view why_no_letters(const StreamSetup& receiver, const StreamSetup& queue) {
  if (receiver.config.sealed) return "it is sealed";
  const bool would_forget =
      receiver.config.storage == StorageKind::memory && queue.config.storage != StorageKind::memory;
  return would_forget ? "it is in memory, and the jobs are on the disk" : "";
}

struct LetterOrder {
  enum class Fate : uint8_t {
    open,      // to be tried again
    lettered,  // its dead letter is committed
    gone,  // nothing is left to do: the job or its old letter is not stored any more, or that letter stays
  };
  struct Item {
    Death death;
    uint64_t old_letter = 0;  // of a replayed job: its sequence in `old_home`
    Fate fate = Fate::open;
    std::string id = {};  // for the store; empty: the letter was not written yet
    store::StoredMessage letter = {};
    size_t old_bytes = 0;  // of the headers that `letter` was made from
  };

  SetupRef receiver;
  ConsumerRef consumer;
  SetupRef old_home = {};  // of the letters of replayed jobs; null: no item is one, else all are
  std::vector<Item> items = {};
  std::string refusal = {};  // why some items are still open
  MemoryCharge memory = {};  // the dead letters' memory
  bool frees_room = false;   // each job leaves the receiver's store when it has its letter
  // True if the consumer was deleted or reset. Only its reactor uses this flag, at any time.
  bool is_abandoned = false;

  // Call it when the store has undone its uncommitted writes.
  void fail() {
    for (Item& item : items) item.fate = Fate::open;
    refusal = "the disk is full or has failed";
  }
};
using LetterOrderRef = std::shared_ptr<LetterOrder>;

}  // namespace pipit::js
