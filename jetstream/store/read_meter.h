// ReadMeter: lets a test count what the file stores of its process read, so that it can assert on work instead of time.
// Without an observer, a read costs one more comparison.
#pragma once
#include <cstddef>
#include <cstdint>

namespace pipit::js::store {

struct ReadMeter {
  enum class Kind : uint8_t {
    index_item,  // an entry or a row of an index, in memory or in a file
    record,      // a message that is read through an index
  };
  // Called on the thread that reads, perhaps under the store's lock. Set it while no store is open.
  static inline void (*observer)(Kind kind, size_t count) = nullptr;
  // For the observer: true on the thread that does a store's background work, for which no client waits.
  static inline thread_local bool is_background = false;

  static void count(Kind kind, size_t count) {
    if (observer != nullptr) [[unlikely]]
      observer(kind, count);
  }
  static void count_items(size_t items) { count(Kind::index_item, items); }
};

}  // namespace pipit::js::store
