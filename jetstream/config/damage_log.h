// DamageLog: the losses from disk damage since startup, for health reports. A stream's state is not
// enough: it forgets a loss when the surrounding messages are removed, and does not cover consumers
// or internal streams.
//
// Any thread, also under the store's lock.
#pragma once
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>
#include <vector>

namespace pipit::js {

class DamageLog {
 public:
  static constexpr size_t kEntriesMost = 32;  // further entries replace the oldest

  enum class Kind : uint8_t {
    messages,    // a client's stream has lost messages
    notes,       // of an internal stream; `detail` is its kind, and the stream is its owner
    consumer,    // a consumer of the stream could not be read
    nameless,    // messages whose stream has no definition
    records,     // recovery found damage, which may have destroyed any kind of record
    unreadable,  // a disk read failed
  };
  struct Entry {
    Kind kind = Kind::messages;
    uint32_t id = 0;  // the stream's id in the store; 0: no single stream
    std::string account = {}, stream = {};
    uint64_t messages = 0;
    std::string detail = {};
    int64_t seen_ns = 0;  // when recent() has first returned it; 0: not yet
  };

  // Replaces an earlier entry with the same kind and id, and adds up their message counts.
  void add(Entry entry);
  // Returns each entry for `span_ns` after the first call that sees it. `now_ns` is monotonic time.
  // Entries of Kind::nameless last until a repair.
  std::vector<Entry> recent(int64_t now_ns, int64_t span_ns);

 private:
  std::mutex mutex_;
  std::vector<Entry> entries_;  // oldest first
};

}  // namespace pipit::js
