#include "server/router/change_stamps.h"

#include <xxhash.h>

#include <algorithm>
#include <cstddef>

#include "pipit/result.h"
#include "protocol/subject.h"
#include "server/router/subject_trie.h"
#include "transport/platform/pages.h"

namespace pipit::router {
namespace {

// All counters stand in one block: first the one for all subjects, which begins with the changes before
// the block was made, then the stripes. It is mapped, so
// that stripes nobody bumps cost no memory: there are tries by the thousand, one for each account. calloc()
// would often take memory that was in use before, and fill it with zeros.
constexpr uint32_t kLiteralStripes = 16384, kFirstTwoStripes = 4096, kFirstStripes = 1024;
// Few enough for the page of kGlobal, which is in use anyway.
constexpr uint32_t kCoarseStripes = 256;
constexpr uint32_t kGlobal = 0;
constexpr uint32_t kCoarse = 1;
constexpr uint32_t kFirst = kCoarse + kCoarseStripes;
constexpr uint32_t kFirstTwo = kFirst + kFirstStripes;
constexpr uint32_t kLiteral = kFirstTwo + kFirstTwoStripes;
constexpr uint32_t kCounters = kLiteral + kLiteralStripes;
constexpr size_t kBytes = kCounters * sizeof(uint64_t);
static_assert(kCounters <= UINT16_MAX, "a StampKey has 16 bits for each counter");
static_assert(kFirstStripes % kCoarseStripes == 0, "coarse_counter() derives one from the other");

uint16_t counter_at(uint32_t begin, uint32_t stripes, uint64_t hash) {
  return static_cast<uint16_t>(begin + (hash & (stripes - 1)));
}
uint64_t hash_text(std::string_view text) { return XXH3_64bits(text.data(), text.size()); }

bool is_wildcard(std::string_view token) { return token == "*" || token == ">"; }

// The first token, and the first two with their dot: all of the text if it has no more.
struct Beginning {
  explicit Beginning(std::string_view text) {
    const size_t dot = text.find('.');
    first = text.substr(0, dot);
    if (dot == std::string_view::npos) {
      first_two = text;
      return;
    }
    const size_t next = text.find('.', dot + 1);
    second = text.substr(dot + 1, next == std::string_view::npos ? next : next - dot - 1);
    first_two = text.substr(0, next);
  }
  std::string_view first, second, first_two;
};

uint16_t literal_counter(uint64_t hash) { return counter_at(kLiteral, kLiteralStripes, hash); }
uint16_t first_two_counter(const Beginning& begin) {
  return counter_at(kFirstTwo, kFirstTwoStripes, hash_text(begin.first_two));
}
uint16_t first_counter(const Beginning& begin) {
  return counter_at(kFirst, kFirstStripes, hash_text(begin.first));
}
// `first`: the first_counter() of the same token.
uint16_t coarse_counter(uint16_t first) {
  return counter_at(kCoarse, kCoarseStripes, first - kFirst);
}

// Not std::atomic_ref, which libc++ has only from 19 on.
uint64_t load_counter(const uint64_t* counters, uint32_t i) {
  return __atomic_load_n(counters + i, __ATOMIC_ACQUIRE);
}

// One writer at a time: a load and a store are enough, and cheaper than an atomic addition.
void bump_counter(uint64_t* counters, uint32_t i) {
  __atomic_store_n(counters + i, __atomic_load_n(counters + i, __ATOMIC_RELAXED) + 1,
                   __ATOMIC_RELEASE);
}

void bump_counters(uint64_t* counters, std::string_view pattern) {
  const Beginning begin(pattern);
  if (is_wildcard(begin.first)) return bump_counter(counters, kGlobal);
  const uint16_t first = first_counter(begin);
  if (!proto::has_wildcard(pattern))
    bump_counter(counters, literal_counter(hash_text(pattern)));
  else
    bump_counter(counters, is_wildcard(begin.second) ? first : first_two_counter(begin));
  bump_counter(counters, coarse_counter(first));
}

}  // namespace

ChangeStamps::~ChangeStamps() {
  if (uint64_t* const counters = counters_.load(std::memory_order_relaxed)) free_counters(counters);
}

void ChangeStamps::free_counters(void* counters) { net::unmap_pages(counters, kBytes); }

// No stamp was ever higher than the version, and from here on none is lower than it is now.
uint64_t* ChangeStamps::restart() {
  uint64_t* const counters = counters_.load(std::memory_order_relaxed);
  if (counters == nullptr) return nullptr;
  first_until_.store(version_.load(std::memory_order_relaxed) + kFirstChanges,
                     std::memory_order_release);
  counters_.store(nullptr, std::memory_order_release);
  return counters;
}

StampKey ChangeStamps::key(std::string_view subject, uint64_t hash) {
  const Beginning begin(subject);
  return {literal_counter(hash), first_two_counter(begin), first_counter(begin)};
}

// More changes may have come since the counters were seen to be null: those are not in here.
Stamp ChangeStamps::stamp_without_counters() const {
  return {std::min(version(), first_until_.load(std::memory_order_acquire))};
}

Stamp ChangeStamps::stamp(const StampKey& key) const {
  const uint64_t* const counters = counters_.load(std::memory_order_acquire);
  if (counters == nullptr) return stamp_without_counters();
  return {load_counter(counters, kGlobal) + load_counter(counters, key.first) +
          load_counter(counters, key.first_two) + load_counter(counters, key.literal)};
}

Stamp ChangeStamps::coarse_stamp(const StampKey& key) const {
  const uint64_t* const counters = counters_.load(std::memory_order_acquire);
  if (counters == nullptr) return stamp_without_counters();
  return {load_counter(counters, kGlobal) + load_counter(counters, coarse_counter(key.first))};
}

void ChangeStamps::bump(std::string_view pattern) {
  PIPIT_ASSERT(!pattern.empty());
  const uint64_t version = version_.load(std::memory_order_relaxed);
  if (const uint64_t first_until = first_until_.load(std::memory_order_relaxed);
      version >= first_until) {
    uint64_t* counters = counters_.load(std::memory_order_relaxed);
    if (counters == nullptr) {
      counters = static_cast<uint64_t*>(net::map_pages(kBytes));
      counters[kGlobal] = first_until;
      counters_.store(counters, std::memory_order_release);
    }
    bump_counters(counters, pattern);
  }
  version_.store(version + 1, std::memory_order_release);
}

}  // namespace pipit::router
