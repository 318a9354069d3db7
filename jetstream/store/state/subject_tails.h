// SubjectTails: a cache of how many messages a subject has, and which are its oldest. With it, max_msgs_per_subject finds
// the message to delete without a walk over all messages of the subject (subject_limit.h).
//
// It caches only subjects for which that walk is long, and evicts arbitrary ones when it is full. The State reports each change
// of their messages, committed or not. Not thread-safe: the store's lock guards it.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "jetstream/store/store.h"

namespace pipit::js::store {

// The messages of one subject from the sequence `from` on.
struct SubjectTail {
  uint64_t from = UINT64_MAX;  // 0: the tail has all messages of the subject
  uint64_t count = 0;
  // The sequences of all these messages below `listed_to`, the oldest last.
  std::vector<uint64_t> oldest;
  uint64_t listed_to = UINT64_MAX;

  void append(uint64_t seq);
  void remove(uint64_t seq);
  void restore(uint64_t seq);  // undoes remove()
  // Adds `messages` that are older than all others. None of them lies below `seq`.
  void prepend(uint64_t messages, uint64_t seq);
};

class SubjectTails {
 public:
  // Null: the subject is not in the cache. The pointer is valid until another method than find() is called. Only keep() may
  // change the capacity of `oldest`.
  SubjectTail* find(StreamId stream, std::string_view subject);
  bool has(StreamId stream) const;
  // Adds or replaces the tail of a subject. It may evict other subjects to make room.
  void keep(StreamId stream, std::string_view subject, SubjectTail tail);
  void forget(StreamId stream);

  void set_size(size_t bytes);
  size_t bytes() const { return bytes_; }
  // How many sequences each subject may list, so that all lists take half of the cache.
  size_t max_listed() const;

 private:
  static constexpr size_t kLeastBytes = 64U << 10;
  using Key = std::pair<StreamId, uint64_t>;  // with the hash of the subject
  struct Entry {
    std::string subject;
    SubjectTail tail;
    size_t bytes = 0;
  };
  using Entries = std::map<Key, Entry>;

  Entries::iterator erase(Entries::iterator entry);
  void make_room(size_t bytes);

  Entries entries_;
  // The last evicted key. Eviction cycles through the keys, because LRU would always miss if subjects are used in rotation.
  Key evicted_;
  size_t bytes_ = 0, max_bytes_ = kLeastBytes;
};

}  // namespace pipit::js::store
