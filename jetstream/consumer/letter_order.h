// LetterOrder: the letters that a receiver is to store or delete for one consumer, and what became of them. It passes from
// thread to thread, and one uses it at a time.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "jetstream/setup/consumer_setup.h"
#include "jetstream/setup/stream_setup.h"

namespace pipit::js {

// How long the store keeps the id of a deleted letter, at least.
inline constexpr int64_t kLetterIdLifeNs = int64_t{24} * 3600 * 1'000'000'000;
inline constexpr size_t kLettersAtOnce = 512;

struct Death {
  // The values are stored.
  enum class Reason : uint8_t {
    max_deliver,
    terminated,
    acknowledged,  // of a replayed job: nothing is left to do but to delete its letter
  };

  uint64_t seq = 0;     // of the job in its stream
  uint64_t number = 0;  // the Unix time in nanoseconds, or a little more; unique in the consumer
  Reason reason = Reason::max_deliver;
  uint64_t deliveries = 0;
  std::string text = {};  // what followed +TERM
};

struct LetterOrder {
  enum class Fate : uint8_t {
    open,      // to be tried again
    lettered,  // its letter is safe
    gone,      // the job, or the letter that was to be deleted, is not stored any more
  };
  struct Item {
    Death death;
    uint64_t old_letter = 0;  // of a replayed job: its sequence in the receiver
    Fate fate = Fate::open;
    std::string id = {};  // for the store; empty: the letter was not written yet
    store::StoredMessage letter = {};
  };

  SetupRef receiver;
  ConsumerRef consumer;
  std::vector<Item> items = {};
  std::string refusal = {};         // why some are still open
  store::MemoryCharge memory = {};  // of the letters
  // Its consumer was deleted or reset. Only that consumer's reactor uses this, at any time.
  bool is_abandoned = false;

  // The store has taken back what was under way.
  void fail() {
    for (Item& item : items) item.fate = Fate::open;
    refusal = "the disk is full or has failed";
  }
};
using LetterOrderRef = std::shared_ptr<LetterOrder>;

}  // namespace pipit::js
