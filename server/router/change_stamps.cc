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
constexpr uint32_t kGlobal = 0;
constexpr uint32_t kFirst = 1;
constexpr uint32_t kFirstTwo = kFirst + kFirstStripes;
constexpr uint32_t kLiteral = kFirstTwo + kFirstTwoStripes;
constexpr uint32_t kCounters = kLiteral + kLiteralStripes;
constexpr size_t kBytes = kCounters * sizeof(uint64_t);

uint32_t stripe(uint64_t hash, uint32_t stripes) {
  return static_cast<uint32_t>(hash) & (stripes - 1);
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

uint32_t counter_of(std::string_view pattern) {
  if (!proto::has_wildcard(pattern)) return kLiteral + stripe(hash_text(pattern), kLiteralStripes);
  const Beginning begin(pattern);
  if (is_wildcard(begin.first)) return kGlobal;
  if (is_wildcard(begin.second)) return kFirst + stripe(hash_text(begin.first), kFirstStripes);
  return kFirstTwo + stripe(hash_text(begin.first_two), kFirstTwoStripes);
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
  return {kLiteral + stripe(hash, kLiteralStripes),
          kFirstTwo + stripe(hash_text(begin.first_two), kFirstTwoStripes),
          kFirst + stripe(hash_text(begin.first), kFirstStripes)};
}

Stamp ChangeStamps::stamp(const StampKey& key) const {
  uint64_t* const counters = counters_.load(std::memory_order_acquire);
  // More of them may have come since the pointer was read: those are not in here.
  if (counters == nullptr)
    return {std::min(version(), first_until_.load(std::memory_order_acquire))};
  // Not std::atomic_ref, which libc++ has only from 19 on.
  const auto load = [counters](uint32_t i) {
    return __atomic_load_n(counters + i, __ATOMIC_ACQUIRE);
  };
  return {load(kGlobal) + load(key.first) + load(key.first_two) + load(key.literal)};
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
    // One writer at a time: a load and a store are enough, and cheaper than an atomic addition.
    uint64_t* const counter = counters + counter_of(pattern);
    __atomic_store_n(counter, __atomic_load_n(counter, __ATOMIC_RELAXED) + 1, __ATOMIC_RELEASE);
  }
  version_.store(version + 1, std::memory_order_release);
}

}  // namespace pipit::router
