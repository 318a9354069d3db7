// MatchCache: one reactor's memory of recent matches in one account. No other thread touches it.
//
// Bounded: a cache has at most `capacity` entries, and a new one evicts within its set. All caches
// of a reactor share the bytes of a MatchMemory. An entry whose stamp no longer holds is walked
// again; a subject without subscribers is remembered, too (the empty result). A full cache admits
// only a sample of new subjects, because replacing an entry costs several walks.
//
// A miss usually allocates nothing, even if other reactors keep its result: see result_pool.h.
//
// Inboxes and acknowledgements have a new subject each time. If no client has subscribed to single ones of them, one
// search answers for all subjects that begin with the same tokens and have as many.
#pragma once
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "server/router/subject_trie.h"

namespace pipit::router {

// The server's settings. Its reactors divide the bytes equally; memory_limit can lower them.
inline constexpr uint32_t kMatchCacheEntries = 64 * 1024;
inline constexpr uint64_t kMatchMemoryBytes = 32 * 1024 * 1024;

struct CacheStats {
  uint64_t lookups = 0, hits = 0;
  uint64_t entries = 0;
  uint64_t bytes = 0;  // of the entries: subjects and results
};

class MatchMemory;

class MatchCache {
 public:
  // Memory comes as entries come; an unused cache costs next to nothing. `memory` outlives the
  // cache. Null: it has 1 KiB for each entry of its capacity.
  explicit MatchCache(const SubjectTrie& trie, uint32_t capacity = kMatchCacheEntries,
                      MatchMemory* memory = nullptr);
  ~MatchCache();
  MatchCache(const MatchCache&) = delete;

  // [its reactor, online in the epoch] Never null; the empty result if nobody is interested. Valid
  // until the next call; MatchRef::share() it to keep it longer.
  const MatchResult* find(std::string_view subject);
  // `subject` is looked up next, and is one of very many that are used now and then: it gets no entry. The next call
  // replaces this one.
  void expect_seldom(std::string_view subject);
  CacheStats stats() const;

 private:
  friend class MatchMemory;
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

// MatchMemory: a limit for the memory of several caches together. Beyond it, entries of all these
// caches that were not used lately are removed first. Used only on the thread of the caches.
class MatchMemory {
 public:
  explicit MatchMemory(uint64_t max_bytes) : max_(max_bytes) {}
  MatchMemory(const MatchMemory&) = delete;
  // The memory of all entries, of the tables that index them, and of the results that wait for
  // reuse. A single entry may exceed the limit.
  uint64_t bytes() const { return bytes_; }
  // Removes entries and waiting results until about so many bytes are left. Like MatchCache::find(), it ends the life of
  // earlier results.
  void shrink_to(uint64_t bytes);

 private:
  friend struct MatchCache::Impl;
  // True a little before make_room() evicts, so that an eviction does not reopen the caches.
  bool is_full() const { return bytes_ > max_ - max_ / 8; }
  void make_room(const void* spared);

  uint64_t max_;
  uint64_t bytes_ = 0;
  uint64_t entries_ = 0;  // including the results that wait for reuse
  std::vector<MatchCache::Impl*> caches_;
  size_t cache_ = 0, set_ = 0;  // where make_room() looks next
};

}  // namespace pipit::router
