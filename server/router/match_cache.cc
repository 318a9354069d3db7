#include "server/router/match_cache.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <new>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <xxhash.h>

#include "server/router/group_lists.h"
#include "server/router/prefetch.h"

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
// A result larger than this is not worth holding on to only to use its memory again.
constexpr size_t kSpareMembers = 4096;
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

// As ==, but without the call of memcmp(), which would cost more than comparing a subject does.
[[gnu::always_inline]] inline bool is_same_subject(std::string_view a, std::string_view b) {
  if (a.size() != b.size()) return false;
  const auto is_same = [&](size_t at, size_t bytes) {
    return std::memcmp(&a[at], &b[at], bytes) == 0;
  };
  size_t left = a.size();
  if (left < 4) return left == 0 || (is_same(0, 1) && is_same(left / 2, 1) && is_same(left - 1, 1));
  if (left < 8) return is_same(left - 4, 4) && is_same(0, 4);
  for (; left > 8; left -= 8)
    if (!is_same(left - 8, 8)) return false;
  return is_same(0, 8);
}

struct Entry {
  uint64_t hash;
  uint64_t version;  // of the trie when the stamp was last seen to hold
  Stamp stamp;
  StampKey key;
  uint32_t subject_size;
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

  void forget() { words_ = {}; }
  uint64_t bytes() const { return words_.size() * sizeof(uint64_t); }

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

// A result that is not kept with its subject, as that comes by once: a reply to an inbox, an
// acknowledgement. Where nobody has asked for single ones of them, it is the result of all.
struct Walked {
  std::string begins;  // whose subjects begin so, with a dot at the end; empty: of one subject only
  size_t dots = 0;     // and have so many behind it
  uint64_t version = 0;
  MatchResult* result = nullptr;
  MatchRef owner;

  bool holds_for(std::string_view subject, uint64_t now) const {
    return version == now && !begins.empty() && subject.starts_with(begins) &&
           count_dots(subject.substr(begins.size())) == dots;
  }
};

// Counts shared queue groups in full, because any one entry can keep them alive.
uint64_t result_bytes(const MatchResult& result) {
  uint64_t bytes = sizeof(MatchResult) + result.plain.capacity() * sizeof(SubRef) +
                   result.slices.capacity() * sizeof(ReactorSlice) +
                   result.groups.size() * sizeof(QueueGroup);
  if (result.group_list) bytes += GroupLists::kBytesPerList;
  for (const QueueGroup& group : result.groups)
    bytes +=
        group.name.capacity() + group.share.capacity() + group.members.capacity() * sizeof(SubRef);
  return bytes;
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
    std::erase(memory.caches_, this);
    memory.cache_ = memory.set_ = 0;
  }

  const MatchResult* search(std::string_view subject, uint64_t version);
  const MatchResult* remember(Entry* entry);
  const MatchResult* found(Set& set, uint32_t way, uint64_t version);
  const MatchResult* missed(std::string_view subject, uint64_t hash, uint64_t version);

  Set& set_of(uint64_t hash) { return sets[hash & (sets.size() - 1)]; }
  bool admits(uint64_t hash);
  MatchRef walk(std::string_view subject);
  const MatchResult* walk_only(std::string_view subject, uint64_t version);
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
  std::array<MatchRef, 8> singles;  // recent results that have one subscriber
  Walked passing;                   // the last one for a single subject
  std::array<Walked, 4> of_many;    // the latest others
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
  if (last == nullptr || last->version != version || !is_same_subject(last->subject(), subject))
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
      if (entry != nullptr && is_same_subject(entry->subject(), subject))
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
  const Stamp stamp = stamps.stamp(entry->key);
  if (stamp == entry->stamp) {
    ++stats.hits;
  } else {
    set_result(*entry, walk(entry->subject()));
    entry->stamp = stamp;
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
    return walked.result;
  }
  if (subject.size() > kLongestSubject || hash == seldom_hash || (!is_busy && !admits(hash)))
    return walk_only(subject, version);
  void* block = ::operator new(sizeof(Entry) + subject.size());
  auto* entry = new (block) Entry{};
  entry->hash = hash;
  entry->version = version;
  entry->key = ChangeStamps::key(subject, hash);
  entry->stamp = stamps.stamp(entry->key);
  entry->subject_size = static_cast<uint32_t>(subject.size());
  entry->asked_for = true;
  if (!subject.empty()) std::memcpy(static_cast<void*>(entry + 1), subject.data(), subject.size());
  set_result(*entry, walk(subject));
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

MatchRef MatchCache::Impl::walk(std::string_view subject) {
  MatchRef result = trie.match(subject, &group_lists);
  if (!result) return MatchRef::share(&*nobody);
  if (result->plain.size() != 1 || !result->groups.empty()) return result;
  // One subscription with a wildcard may get very many subjects. Their entries share its result.
  const SubRef& ref = result->plain.front();
  MatchRef& single = singles[(ref.connection + ref.sub) % singles.size()];
  if (!single || single->plain.front() != ref || single->has_literal != result->has_literal)
    single = std::move(result);
  return MatchRef::share(&*single);
}

const MatchResult* MatchCache::Impl::walk_only(std::string_view subject, uint64_t version) {
  // Alone with it again? acquire: then others' last reads are over (partner: MatchRef::reset).
  MatchResult*& result = passing.result;
  if (result == nullptr || result->refs.load(std::memory_order_acquire) != 1 ||
      result->plain.capacity() > kSpareMembers) {
    passing.owner = MatchRef(result = new MatchResult);
  }
  const size_t begins = trie.match_into(subject, *result, &group_lists);
  if (begins == 0) return result;
  Walked& kept = of_many[of_many_turn++ % of_many.size()];
  kept.begins = subject.substr(0, begins);
  kept.dots = static_cast<size_t>(std::ranges::count(subject.substr(begins), '.'));
  kept.version = version;
  std::swap(passing.result, kept.result);
  std::swap(passing.owner, kept.owner);
  return kept.result;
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
  const uint64_t now = sets.size() * sizeof(Set) + passers.bytes();
  memory.bytes_ += now - table_bytes;
  table_bytes = now;
}

void MatchCache::Impl::drop_tables() {
  sets = {};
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
      cache_ = (cache_ + 1) % caches_.size();
      set_ = 0;
    }
  }
}

}  // namespace pipit::router
