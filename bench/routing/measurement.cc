#include "bench/routing/measurement.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <barrier>
#include <charconv>
#include <chrono>
#include <string>
#include <string_view>
#include <thread>
#include <type_traits>
#include <unordered_set>
#include <vector>

#include "server/router/match_cache.h"
#include "server/router/subject_trie.h"

namespace pipit::routing {
namespace {

using Clock = std::chrono::steady_clock;

constexpr size_t kLookupsPerTurn = 256;
// A cache admits a subject at its second lookup. Subjects with very many subscribers can make a
// pass too slow to finish.
constexpr size_t kWarmUpPasses = 2;
constexpr std::chrono::seconds kLongestPass(2);

double ns_each(Clock::time_point start, size_t operations) {
  return std::chrono::duration<double, std::nano>(Clock::now() - start).count() /
         static_cast<double>(operations);
}

router::SubRef ref_of(uint32_t i) { return {i / 4096, i % 4096, i, 0, 0}; }

// Keeps results as a reactor's mailbox does: with one reference for a run of messages that share a
// result, until the receiver has delivered them. Here the reader's own thread releases them.
class KeptResults {
 public:
  void keep(const router::MatchResult* result) {
    if (result == last_) return;
    last_ = result;
    kept_[next_++ % kept_.size()] = router::MatchRef::share(result);
  }

 private:
  std::array<router::MatchRef, kLookupsPerTurn> kept_;
  const router::MatchResult* last_ = nullptr;
  size_t next_ = 0;
};

// The inboxes of one reader's requests. Each has a new subject, and a subscription of its own.
class Inboxes {
 public:
  Inboxes(router::SubjectTrie& trie, uint32_t reader)
      : trie_(trie), subject_("_INBOX." + std::to_string(reader) + "pH2dK0Zq0T8a0000000000") {}
  Inboxes(const Inboxes&) = delete;
  ~Inboxes() {
    while (oldest_ != next_) close_oldest();
  }

  void change() {
    if (next_ - oldest_ == kOpenInboxes) return close_oldest();
    trie_.insert(subject_of(next_), "", ref_of(next_));
    ++next_;
  }

 private:
  static constexpr int kDigits = 10;

  void close_oldest() {
    trie_.remove(subject_of(oldest_), "", ref_of(oldest_));
    ++oldest_;
  }
  std::string_view subject_of(uint32_t number) {
    char* const end = subject_.data() + subject_.size();
    std::to_chars(end - kDigits, end, uint64_t{1'000'000'000} + number);
    return subject_;
  }

  router::SubjectTrie& trie_;
  std::string subject_;
  uint32_t oldest_ = 0, next_ = 0;
};

// Each reader thread has its own instance of one of these three lookups.
struct CachedLookup {
  CachedLookup(const router::SubjectTrie& trie, uint32_t reactors)
      : memory(router::kMatchMemoryBytes / reactors),
        cache(trie, router::kMatchCacheEntries, &memory),
        has_other_reactors(reactors > 1) {}
  bool find(std::string_view subject) {
    const router::MatchResult* const result = cache.find(subject);
    if (result->empty()) return true;
    if (has_other_reactors) kept.keep(result);
    return false;
  }
  router::MatchMemory memory;
  router::MatchCache cache;
  const bool has_other_reactors;
  KeptResults kept;
};

struct UncachedLookup {
  bool find(std::string_view subject) {
    trie.match_into(subject, result);
    return result.empty();
  }
  const router::SubjectTrie& trie;
  router::MatchResult result{};
};

struct HashLookup {
  bool find(std::string_view subject) const { return table.contains(subject); }
  const std::unordered_set<std::string_view>& table;
};

class Trial {
 public:
  Trial(const Workload& workload, const Settings& settings)
      : subjects_(workload.subjects),
        subscriptions_(workload.subscriptions),
        matches_per_inbox_change_(workload.matches_per_inbox_change),
        settings_(settings) {}

  Measurement run() {
    const auto count = static_cast<uint32_t>(subscriptions_.size());
    auto start = Clock::now();
    for (uint32_t i = 0; i < count; ++i)
      trie_.insert(subscriptions_[i].subject, subscriptions_[i].queue, ref_of(i));
    result_.add_ns = ns_each(start, count);
    epoch_.collect();
    result_.bytes = static_cast<double>(trie_.stats().bytes) / count;
    count_subscribers();

    std::thread writer;
    if (settings_.writer) writer = std::thread([this] { change_subscriptions(); });
    result_.cached = time_readers([this] { return CachedLookup(trie_, settings_.reactors); });
    result_.hit_rate = static_cast<double>(hits_) / static_cast<double>(lookups_);
    result_.uncached = time_readers([this] { return UncachedLookup{trie_}; });
    is_stopping_ = true;
    if (writer.joinable()) writer.join();

    const std::unordered_set<std::string_view> table(subjects_.begin(), subjects_.end());
    result_.distinct_subjects = table.size();
    result_.hashed = time_readers([&table] { return HashLookup{table}; });

    start = Clock::now();
    for (uint32_t i = 0; i < count; ++i)
      trie_.remove(subscriptions_[i].subject, subscriptions_[i].queue, ref_of(i));
    result_.remove_ns = ns_each(start, count);
    return result_;
  }

 private:
  void count_subscribers() {
    CachedLookup lookup(trie_, settings_.reactors);
    const auto end = Clock::now() + kLongestPass;
    for (const std::string& subject : subjects_) {
      const router::MatchResult& match = *lookup.cache.find(subject);
      result_.receivers += match.plain.size() + match.groups.size();
      result_.subscribers += match.plain.size();
      for (const router::QueueGroup& group : match.groups)
        result_.subscribers += group.members.size();
      if (++result_.counted_subjects % kLookupsPerTurn == 0 && Clock::now() > end) break;
    }
  }

  // Adds and removes a copy of each subscription in turn, which invalidates the readers' results.
  void change_subscriptions() {
    const router::SubRef extra = ref_of(UINT32_MAX);
    const auto start = Clock::now();
    size_t pairs = 0;
    for (; !is_stopping_; ++pairs) {
      const Subscription& copied = subscriptions_[pairs % subscriptions_.size()];
      trie_.insert(copied.subject, copied.queue, extra);
      trie_.remove(copied.subject, copied.queue, extra);
    }
    result_.changes_per_second = 1e9 / ns_each(start, 2 * pairs);
  }

  template <class MakeLookup>
  Timing time_readers(const MakeLookup& make_lookup) {
    std::vector<std::atomic<uint64_t>> rates(settings_.runs);
    std::barrier<> together(settings_.readers);
    std::vector<std::thread> threads(settings_.readers);
    for (uint32_t slot = 0; slot < settings_.readers; ++slot)
      threads[slot] = std::thread([&, slot] { read(make_lookup(), slot, together, rates); });
    for (std::thread& thread : threads) thread.join();
    std::vector<double> sorted(rates.begin(), rates.end());
    std::ranges::sort(sorted);
    const double median = sorted[sorted.size() / 2];
    return {1e9 * settings_.readers / median, median / sorted.front() - median / sorted.back(),
            median};
  }

  // Adds this thread's lookups per second to the rate of each run.
  template <class Lookup>
  void read(Lookup lookup, uint32_t slot, std::barrier<>& together,
            std::vector<std::atomic<uint64_t>>& rates) {
    size_t next = subjects_.size() / settings_.readers * slot;
    Inboxes inboxes(trie_, slot);
    const uint32_t period = std::is_same_v<Lookup, HashLookup> ? 0 : matches_per_inbox_change_;
    uint32_t since_change = 0;
    const auto look_up = [&](Clock::duration duration, size_t limit) {
      const auto start = Clock::now();
      size_t done = 0;
      epoch_.online(slot);
      for (; done < limit && Clock::now() - start < duration; done += kLookupsPerTurn) {
        for (size_t i = 0; i < kLookupsPerTurn; ++i) {
          // The compiler could drop a lookup whose result is unused.
          [[maybe_unused]] const volatile bool kept = lookup.find(subjects_[next]);
          if (++next == subjects_.size()) next = 0;
          if (period != 0 && ++since_change == period) {
            since_change = 0;
            inboxes.change();
          }
        }
        epoch_.quiescent(slot);
      }
      epoch_.offline(slot);
      return static_cast<uint64_t>(1e9 / ns_each(start, done));
    };
    constexpr bool kHasCache = std::is_same_v<Lookup, CachedLookup>;
    [[maybe_unused]] router::CacheStats warm;
    if constexpr (kHasCache) {
      look_up(kLongestPass, kWarmUpPasses * subjects_.size());
      warm = lookup.cache.stats();
    }
    for (std::atomic<uint64_t>& rate : rates) {
      together.arrive_and_wait();
      rate += look_up(std::chrono::milliseconds(kRunMs), SIZE_MAX);
    }
    if constexpr (kHasCache) {
      hits_ += lookup.cache.stats().hits - warm.hits;
      lookups_ += lookup.cache.stats().lookups - warm.lookups;
    }
  }

  const std::vector<std::string>& subjects_;
  const std::vector<Subscription>& subscriptions_;
  const uint32_t matches_per_inbox_change_;
  const Settings settings_;
  router::Epoch epoch_;
  router::SubjectTrie trie_{epoch_};
  Measurement result_;
  std::atomic<uint64_t> hits_ = 0, lookups_ = 0;
  std::atomic<bool> is_stopping_ = false;
};

}  // namespace

Measurement measure(const Workload& workload, const Settings& settings) {
  return Trial(workload, settings).run();
}

}  // namespace pipit::routing
