#include "server/router/match_cache.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <new>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <xxhash.h>

#include "pipit/result.h"
#include "server/router/group_lists.h"
#include "server/router/prefetch.h"
#include "server/router/result_pool.h"
#include "server/router/same_text.h"

namespace pipit::router {
namespace {

// Longer subjects are walked each time: nobody repeats them, and they would crowd out the rest.
constexpr size_t kLongestSubject = 1024;
constexpr uint64_t kBytesPerEntry = 1024;
// Up to this part of the capacity a subject is kept when it is first found, beyond it when it is
// found again: most replies go to an inbox once, and remembering them costs more than walking.
// The entries of this part take less memory than Passers.
constexpr uint32_t kFreePart = 256;
// An inbox that is looked up so often in a row gets an entry, although it shares its result with
// other inboxes: a pull request's gets hundreds of messages, and an entry is found without hashing.
constexpr uint32_t kBusyRepeats = 16;
// A full cache admits one of this many candidates. Frequent subjects still get in soon.
constexpr uint32_t kCandidatesWhenFull = 24;
// A larger result is not reused: its allocations cost little beside its deliveries.
constexpr size_t kSpareMembers = 64;
// The ResultPool of a cache takes at most this part of the MatchMemory.
constexpr uint64_t kPoolPart = 16;
// A set has a protected and a probation half. New entries come into the second and get into the
// first by being found again, so subjects used once (inboxes) pass through without evicting busy
// ones.
// With eight ways, three times as many lookups miss in a cache that is three quarters full.
constexpr uint32_t kWays = 16, kProtected = kWays / 2;
constexpr uint32_t kFirstSets = 4;
// For each set. That is twice its ways: subjects that take turns in a full word push each other out, and none is ever kept.
constexpr uint32_t kPasserWords = 2 * kWays / 8;

// Sets the top bit of each byte of `word` that is `tag`: subtracting from 0 borrows into a top bit that was not set. The
// lowest mark is exact; those above it may be borrows.
uint64_t mark_bytes(uint64_t word, uint8_t tag) {
  constexpr uint64_t kEachByte = 0x0101010101010101;
  const uint64_t differing = word ^ (tag * kEachByte);
  return (differing - kEachByte) & ~differing & (kEachByte << 7);
}

struct Entry {
  uint64_t hash;
  uint64_t version;  // of the trie when a stamp was last seen to hold
  Stamp stamp, coarse_stamp;
  StampKey key;
  uint16_t subject_size;
  bool asked_for;  // since MatchMemory has last looked at it
  uint64_t bytes;
  MatchRef result;

  std::string_view subject() const {
    return {reinterpret_cast<const char*>(this + 1), subject_size};
  }
};

uint8_t tag_of(uint64_t hash) { return static_cast<uint8_t>(hash >> 32); }

struct Set {
  std::array<uint64_t, kWays / 8> tags{};  // a byte for each way, the first one lowest; only a hint
  std::array<Entry*, kWays> entries{};

  uint8_t tag(size_t way) const { return static_cast<uint8_t>(tags[way / 8] >> (way % 8 * 8)); }
  void put(size_t way, Entry* entry, uint8_t new_tag) {
    tags[way / 8] ^= static_cast<uint64_t>(tag(way) ^ new_tag) << (way % 8 * 8);
    entries[way] = entry;
  }
  // `ways` if none of so many is free.
  size_t free_way(size_t ways) const {
    return static_cast<size_t>(std::find(entries.data(), entries.data() + ways, nullptr) -
                               entries.data());
  }
};

// Which subjects came by lately, by eight bits of hash each: eight to a word, the oldest falls out.
// It errs by taking one in thirty new subjects for an old one.
class Passers {
 public:
  explicit Passers(uint32_t words) : size_(words) {}

  void forget() { words_ = std::vector<uint64_t>(); }
  uint64_t bytes() const { return words_.capacity() * sizeof(uint64_t); }

  // Has it come by already? From now on it has.
  bool came_by(uint64_t hash) {
    if (words_.empty()) words_.resize(size_);
    uint64_t& word = words_[(hash >> 20) & (size_ - 1)];
    const auto tag = static_cast<uint8_t>(hash >> 56);
    if (mark_bytes(word, tag) != 0) return true;
    word = (word << 8) | tag;
    return false;
  }

 private:
  uint32_t size_;  // a power of two
  std::vector<uint64_t> words_;
};

// Returns the number of dots; nothing: a token is empty, so the subject is none.
std::optional<size_t> count_dots(std::string_view tokens) {
  if (tokens.empty() || tokens.front() == '.' || tokens.back() == '.') return {};
  size_t dots = 0, adjoining = 0;
  for (size_t i = 1; i < tokens.size(); ++i) {
    dots += tokens[i] == '.';
    adjoining += tokens[i] == '.' && tokens[i - 1] == '.';
  }
  if (adjoining > 0) return {};
  return dots;
}

// The result of many subjects that each come by once: replies to an inbox, or acknowledgements,
// where nobody has asked for single ones of them.
struct Walked {
  std::string begins;  // whose subjects begin so, with a dot at the end; empty: not in use
  size_t dots = 0;     // and have so many behind it
  uint64_t version = 0;
  MatchRef result;

  bool holds_for(std::string_view subject, uint64_t now) const {
    return version == now && !begins.empty() && subject.starts_with(begins) &&
           count_dots(subject.substr(begins.size())) == dots;
  }
};

// The slices follow from the members, and unchanged queue groups share their list.
bool is_same_result(const MatchResult& a, const MatchResult& b) {
  static_assert(std::has_unique_object_representations_v<SubRef>);
  const size_t size = a.plain.size();
  return size == b.plain.size() && a.group_list == b.group_list && a.has_literal == b.has_literal &&
         (size == 0 || std::memcmp(a.plain.data(), b.plain.data(), size * sizeof(SubRef)) == 0);
}

bool is_large(const MatchResult& result) { return result.plain.capacity() > kSpareMembers; }

// The copy has no spare capacity.
MatchRef copy_result(const MatchResult& result) {
  return MatchRef(new MatchResult{.plain = result.plain,
                                  .slices = result.slices,
                                  .groups = result.groups,
                                  .has_literal = result.has_literal,
                                  .group_list = result.group_list});
}

}  // namespace

struct MatchCache::Impl {
  Impl(const SubjectTrie& t, uint32_t capacity, MatchMemory* shared)
      : trie(t),
        stamps(t.stamps()),
        ways(std::clamp(capacity, 1u, kWays)),
        max_sets(std::bit_floor(std::max(capacity / ways, 1u))),
        own_memory(shared != nullptr
                       ? nullptr
                       : std::make_unique<MatchMemory>(kBytesPerEntry * ways * max_sets)),
        memory(shared != nullptr ? *shared : *own_memory),
        passers(max_sets * kPasserWords) {
    memory.caches_.push_back(this);
  }
  ~Impl() {
    for (Set& set : sets)
      for (Entry*& entry : set.entries)
        if (entry != nullptr) evict(entry);
    drop_tables();
    drop_pool();
    std::erase(memory.caches_, this);
    memory.cache_ = memory.set_ = 0;
  }

  const MatchResult* search(std::string_view subject, uint64_t version);
  const MatchResult* remember(Entry* entry);
  const MatchResult* found(Set& set, uint32_t way, uint64_t version);
  const MatchResult* missed(std::string_view subject, uint64_t hash, uint64_t version);

  Set& set_of(uint64_t hash) { return sets[hash & (sets.size() - 1)]; }
  bool admits(uint64_t hash);
  void walk(Entry& entry);
  const MatchResult* walk_only(std::string_view subject, uint64_t version);
  MatchResult& scratch_result();
  void renew_scratch();
  void drop_pool();
  void keep(Entry* entry);
  void grow();
  void evict(Entry*& entry);
  void evict_unused(Set& set, const void* spared);
  void count_tables();
  void drop_tables();
  void set_result(Entry& entry, MatchRef result);

  const SubjectTrie& trie;
  const ChangeStamps& stamps;
  const uint32_t ways;
  const uint32_t max_sets;
  const std::unique_ptr<MatchMemory> own_memory;  // null: it shares one
  MatchMemory& memory;

  std::vector<Set> sets;
  uint64_t table_bytes = 0;  // of `sets` and `passers`, as `memory` counts them
  uint32_t turn = 0;         // which way of a half gives way next
  CacheStats stats;
  Passers passers;
  uint32_t candidates = 0;  // while the cache was full
  GroupLists group_lists;
  Entry* last = nullptr;  // the entry found last, if it is still kept
  MatchRef nobody{new MatchResult};
  std::array<MatchRef, 8> singles;    // recent results that have one subscriber
  MatchRef passing;                   // the last result without an entry for a single subject
  std::array<Walked, 4> of_many;      // the latest others
  MatchRef scratch{new MatchResult};  // each walk fills it; unshared between lookups
  ResultPool pool;
  bool pool_was_used = false;  // since MatchMemory has last looked at it
  uint32_t of_many_turn = 0;
  uint32_t repeats = 0;      // how often in a row the same subject had no entry
  uint64_t missed_hash = 0;  // of that subject
  uint64_t seldom_hash = 0;  // as expect_seldom() was told
};

MatchCache::MatchCache(const SubjectTrie& trie, uint32_t capacity, MatchMemory* memory)
    : impl_(std::make_unique<Impl>(trie, capacity, memory)) {}
MatchCache::~MatchCache() = default;

const MatchResult* MatchCache::find(std::string_view subject) {
  Impl& cache = *impl_;
  ++cache.stats.lookups;
  // Before anything is read from the trie or its stamps (see change_stamps.h).
  const uint64_t version = cache.stamps.version();
  // A publisher repeats its subject as a rule: then comparing is cheaper than hashing (2 of 9 ns).
  const Entry* const last = cache.last;
  if (last == nullptr || last->version != version || !is_same_text(last->subject(), subject))
    return cache.search(subject, version);
  ++cache.stats.hits;
  return &*last->result;
}

void MatchCache::expect_seldom(std::string_view subject) {
  impl_->seldom_hash = XXH3_64bits(subject.data(), subject.size());
}

CacheStats MatchCache::stats() const { return impl_->stats; }

// Not inline, so that a repeated subject does not pay for its registers.
[[gnu::noinline]] const MatchResult* MatchCache::Impl::search(std::string_view subject,
                                                              uint64_t version) {
  const uint64_t hash = XXH3_64bits(subject.data(), subject.size());
  if (sets.empty()) return missed(subject, hash, version);
  Set& set = set_of(hash);
  // These arrive together with the tags, and not after them.
  prefetch(&set.entries[kWays / 2 - 1]);
  prefetch(&set.entries[kWays - 1]);
  for (uint32_t word = 0; word < set.tags.size(); ++word) {
    for (uint64_t marks = mark_bytes(set.tags[word], tag_of(hash)); marks != 0;
         marks &= marks - 1) {
      const uint32_t way = word * 8 + static_cast<uint32_t>(std::countr_zero(marks)) / 8;
      const Entry* const entry = set.entries[way];
      if (entry != nullptr && is_same_text(entry->subject(), subject))
        return found(set, way, version);
    }
  }
  return missed(subject, hash, version);
}

const MatchResult* MatchCache::Impl::remember(Entry* entry) {
  last = entry;
  return &*entry->result;
}

const MatchResult* MatchCache::Impl::found(Set& set, uint32_t way, uint64_t version) {
  Entry* entry = set.entries[way];
  entry->asked_for = true;
  if (way >= kProtected) {
    const uint32_t better = turn++ % kProtected;
    set.put(way, set.entries[better], set.tag(better));
    set.put(better, entry, tag_of(entry->hash));
  }
  if (entry->version == version) {
    ++stats.hits;
    return remember(entry);
  }
  const auto holds = [](Stamp& seen, Stamp now) { return std::exchange(seen, now) == now; };
  if (holds(entry->coarse_stamp, stamps.coarse_stamp(entry->key)) ||
      holds(entry->stamp, stamps.stamp(entry->key))) {
    ++stats.hits;
  } else {
    walk(*entry);
    memory.make_room(entry);
  }
  entry->version = version;
  return remember(entry);
}

const MatchResult* MatchCache::Impl::missed(std::string_view subject, uint64_t hash,
                                            uint64_t version) {
  repeats = std::exchange(missed_hash, hash) == hash ? repeats + 1 : 0;
  const bool is_busy = repeats >= kBusyRepeats && subject.size() <= kLongestSubject;
  for (const Walked& walked : of_many) {
    if (is_busy || !walked.holds_for(subject, version)) continue;
    ++stats.hits;
    return &*walked.result;
  }
  if (subject.size() > kLongestSubject || hash == seldom_hash || (!is_busy && !admits(hash)))
    return walk_only(subject, version);
  void* block = ::operator new(sizeof(Entry) + subject.size());
  auto* entry = new (block) Entry{};
  entry->hash = hash;
  entry->version = version;
  entry->key = ChangeStamps::key(subject, hash);
  entry->coarse_stamp = stamps.coarse_stamp(entry->key);
  entry->stamp = stamps.stamp(entry->key);
  entry->subject_size = static_cast<uint16_t>(subject.size());
  entry->asked_for = true;
  if (!subject.empty()) std::memcpy(static_cast<void*>(entry + 1), subject.data(), subject.size());
  walk(*entry);
  keep(entry);
  memory.make_room(entry);
  return remember(entry);
}

bool MatchCache::Impl::admits(uint64_t hash) {
  const bool is_free = stats.entries < std::max(ways * max_sets / kFreePart, ways);
  if (!is_free && !passers.came_by(hash)) return false;
  const bool is_full =
      memory.is_full() || (sets.size() == max_sets && set_of(hash).free_way(ways) == ways);
  return !is_full || ++candidates % kCandidatesWhenFull == 0;
}

// A stamp covers many subjects, so the new result often equals the old one. The entry then keeps the old one.
void MatchCache::Impl::walk(Entry& entry) {
  MatchResult& now = scratch_result();
  trie.match_into(entry.subject(), now, &group_lists);
  if (now.empty()) {
    set_result(entry, MatchRef::share(&*nobody));
  } else if (!entry.result || !is_same_result(*entry.result, now)) {
    MatchRef own;
    // One subscription with a wildcard may get very many subjects. Their entries share its result.
    MatchRef& result = now.plain.size() == 1 && now.groups.empty()
                           ? singles[(now.plain[0].connection + now.plain[0].sub) % singles.size()]
                           : own;
    if (!result || !is_same_result(*result, now))
      result = is_large(now) ? MatchRef::share(&now) : copy_result(now);
    set_result(entry, MatchRef::share(&*result));
  }
  renew_scratch();
}

const MatchResult* MatchCache::Impl::walk_only(std::string_view subject, uint64_t version) {
  const size_t begins = trie.match_into(subject, scratch_result(), &group_lists);
  MatchRef* result = &passing;
  if (begins != 0) {
    Walked& kept = of_many[of_many_turn++ % of_many.size()];
    kept.begins = subject.substr(0, begins);
    kept.dots = static_cast<size_t>(std::ranges::count(subject.substr(begins), '.'));
    kept.version = version;
    result = &kept.result;
  }
  // The subjects of one wildcard keep one result, so their mail shares one reference to it.
  if (!*result || !is_same_result(**result, *scratch)) std::swap(*result, scratch);
  if (scratch && !is_large(*scratch) && !is_unshared(scratch)) {
    const uint64_t bytes = pool.bytes(), size = pool.size();
    scratch = pool.exchange(std::move(scratch), memory.max_ / kPoolPart);
    pool_was_used = true;
    memory.bytes_ += pool.bytes() - bytes;
    memory.entries_ += pool.size() - size;
    if (pool.bytes() > bytes) memory.make_room(nullptr);
  }
  renew_scratch();
  return &**result;
}

// The cast is safe: results are allocated as non-const objects, and this one has no other reference.
MatchResult& MatchCache::Impl::scratch_result() {
  PIPIT_ASSERT(is_unshared(scratch));
  return const_cast<MatchResult&>(*scratch);
}

// Between lookups the scratch result is small, and keeps no queue groups alive.
void MatchCache::Impl::renew_scratch() {
  if (!scratch || is_large(*scratch))
    scratch = MatchRef(new MatchResult);
  else if (scratch->group_list)
    scratch_result().group_list = nullptr;
}

// Results that mail still refers to are freed by their last receiver.
void MatchCache::Impl::drop_pool() {
  memory.bytes_ -= pool.bytes();
  memory.entries_ -= pool.size();
  pool = {};
}

// Puts a new entry where it belongs; what stood there goes.
void MatchCache::Impl::keep(Entry* entry) {
  if (sets.empty()) sets.resize(std::min(max_sets, kFirstSets));
  if (sets.size() < max_sets && stats.entries >= sets.size() * ways / 2) grow();
  Set& set = set_of(entry->hash);
  size_t way = set.free_way(ways);
  if (way == ways) {
    const uint32_t first = ways > kProtected ? kProtected : 0;
    way = first + turn++ % (ways - first);
    evict(set.entries[way]);
  }
  set.put(way, entry, tag_of(entry->hash));
  ++stats.entries;
  ++memory.entries_;
  count_tables();
}

// Twice as many sets; each splits in two, so everything finds room.
void MatchCache::Impl::grow() {
  const std::vector<Set> old = std::exchange(sets, std::vector<Set>(sets.size() * 2));
  for (const Set& from : old) {
    for (Entry* entry : from.entries) {
      if (entry == nullptr) continue;
      Set& set = set_of(entry->hash);
      set.put(set.free_way(ways), entry, tag_of(entry->hash));
    }
  }
}

void MatchCache::Impl::evict(Entry*& entry) {
  if (entry == last) last = nullptr;
  --stats.entries;
  --memory.entries_;
  stats.bytes -= entry->bytes;
  memory.bytes_ -= entry->bytes;
  entry->~Entry();
  ::operator delete(std::exchange(entry, nullptr));
}

// Entries that were asked for since the last time stay until the next one.
void MatchCache::Impl::evict_unused(Set& set, const void* spared) {
  for (Entry*& entry : set.entries) {
    if (entry == nullptr || entry == spared) continue;
    if (!std::exchange(entry->asked_for, false)) {
      evict(entry);
    } else if (entry == last) {
      last = nullptr;  // so that find() notes when it is asked for
    }
  }
}

void MatchCache::Impl::count_tables() {
  const uint64_t now = sets.capacity() * sizeof(Set) + passers.bytes();
  memory.bytes_ += now - table_bytes;
  table_bytes = now;
}

void MatchCache::Impl::drop_tables() {
  sets = std::vector<Set>();  // `= {}` would keep the capacity
  group_lists = {};
  passers.forget();
  count_tables();
}

void MatchCache::Impl::set_result(Entry& entry, MatchRef result) {
  const uint64_t before = entry.bytes;
  const bool is_shared = &*result == &*nobody;
  entry.bytes = sizeof(Entry) + entry.subject_size + (is_shared ? 0 : result_bytes(*result));
  stats.bytes += entry.bytes - before;
  memory.bytes_ += entry.bytes - before;
  entry.result = std::move(result);
}

// Near the limit it looks at a few sets each time, so that no message waits until all entries were
// looked at.
void MatchMemory::shrink_to(uint64_t bytes) {
  if (bytes_ <= bytes) return;
  const uint64_t max = std::exchange(max_, bytes);
  make_room(nullptr);
  max_ = max;
}

void MatchMemory::make_room(const void* spared) {
  constexpr int kSetsAtOnce = 16;
  for (int looks = 0; bytes_ > max_ - max_ / 16 && entries_ > 1; ++looks) {
    if (looks >= kSetsAtOnce && bytes_ <= max_) return;
    MatchCache::Impl& cache = *caches_[cache_];
    if (set_ < cache.sets.size()) {
      cache.evict_unused(cache.sets[set_++], spared);
      if (cache.stats.entries == 0) cache.drop_tables();
    } else {
      if (!std::exchange(cache.pool_was_used, false)) cache.drop_pool();
      cache_ = (cache_ + 1) % caches_.size();
      set_ = 0;
    }
  }
}

}  // namespace pipit::router
