// What subject routing costs alone, without sockets: finding the subscriptions of a subject, adding and removing
// subscriptions, and their memory.
//
//   bench_routing [SUBJECTS SUBSCRIPTIONS]
//
// Exit code 0, 1 for a list that cannot be used, 64 for a wrong command line.
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <random>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "bench/routing_list.h"
#include "server/router/match_cache.h"
#include "server/router/subject_trie.h"

namespace {

using namespace pipit::router;
using pipit::routing::Subscription;
using Clock = std::chrono::steady_clock;

constexpr std::chrono::duration<double> kMeasuring(0.3), kLongestPass(5);

double ns_each(Clock::time_point start, size_t operations) {
  return std::chrono::duration<double, std::nano>(Clock::now() - start).count() /
         static_cast<double>(operations);
}

struct Lookups {
  double ns = 0, found = 0;  // for each subject
};

// Looks up the subjects in their order, again and again. `find` returns how many it has found. The first pass counts
// them and warms the caches. It is cut short if subjects have very many subscribers.
template <class Find>
Lookups time_lookups(const std::vector<std::string>& subjects, Find find) {
  constexpr size_t kBetweenClocks = 256;
  size_t done = 0;
  uint64_t found = 0;
  for (const auto start = Clock::now(); done < subjects.size(); ++done) {
    if (done % kBetweenClocks == kBetweenClocks - 1 && Clock::now() - start > kLongestPass) break;
    found += find(subjects[done]);
  }
  Lookups lookups{.found = static_cast<double>(found) / static_cast<double>(done)};
  const auto start = Clock::now();
  size_t next = 0;
  for (done = 0; Clock::now() - start < kMeasuring; done += kBetweenClocks) {
    for (size_t i = 0; i < kBetweenClocks; ++i) {
      [[maybe_unused]] const volatile size_t kept =
          find(subjects[next]);  // or the compiler may drop the lookup
      if (++next == subjects.size()) next = 0;
    }
  }
  lookups.ns = ns_each(start, done);
  return lookups;
}

size_t receivers_of(const MatchResult& result) {
  return result.plain.size() + result.groups.size();
}

SubRef ref_of(uint32_t i) { return {i / 4096, i % 4096, i, 0, 0}; }

void print_row(const char* name, const std::vector<std::string>& subjects,
               const std::vector<Subscription>& subscriptions) {
  Epoch epoch;
  SubjectTrie trie(epoch);
  const auto count = static_cast<uint32_t>(subscriptions.size());
  auto start = Clock::now();
  for (uint32_t i = 0; i < count; ++i)
    trie.insert(subscriptions[i].subject, subscriptions[i].queue, ref_of(i));
  const double add_ns = ns_each(start, count);
  epoch.collect();
  const double bytes = static_cast<double>(trie.stats().bytes) / count;

  MatchCache cache(trie);
  const Lookups cached = time_lookups(
      subjects, [&](std::string_view subject) { return receivers_of(*cache.find(subject)); });
  MatchResult result;
  const Lookups walked = time_lookups(subjects, [&](std::string_view subject) {
    trie.match_into(subject, result);
    return receivers_of(result);
  });
  std::unordered_set<std::string_view> table(subjects.begin(), subjects.end());
  const Lookups hashed =
      time_lookups(subjects, [&](std::string_view subject) { return table.count(subject); });

  start = Clock::now();
  for (uint32_t i = 0; i < count; ++i)
    trie.remove(subscriptions[i].subject, subscriptions[i].queue, ref_of(i));
  std::printf("%-14s %13u %9zu %9.2f %8.0f %8.0f %8.0f %7.0f %7.0f %6.0f\n", name, count,
              table.size(), cached.found, cached.ns, walked.ns, hashed.ns, add_ns,
              ns_each(start, count), bytes);
  std::fflush(stdout);
}

void print_head() {
  std::puts(
      "subjects     different subjects that are published to\n"
      "receivers    of a message, on average; a queue group counts as one\n"
      "match        ns to find them as the server does, with its cache\n"
      "uncached     ns to find them without the cache\n"
      "hash         ns to find the subject in a std::unordered_set, which knows no wildcards\n"
      "add, remove  ns for a subscription\n"
      "bytes        memory of a subscription in the index\n\n"
      "list           subscriptions  subjects receivers    match uncached     hash     add  remove "
      " bytes");
}

// Each subject has one subscription. With `wildcards`, a quarter each are literal, `a.b.c.*`, `a.b.c.>` and `a.*.c.d`.
void print_one_each(uint32_t count, bool wildcards) {
  std::vector<Subscription> subscriptions(count);
  const auto start_of = [](uint32_t i) {
    return "site." + std::to_string(i / 1000) + '.' + std::to_string(i);
  };
  for (uint32_t i = 0; i < count; ++i) {
    constexpr const char* kEnds[] = {".x", ".*", ".>"};
    const uint32_t shape = wildcards ? i % 4 : 0;
    subscriptions[i].subject =
        shape < 3 ? start_of(i) + kEnds[shape] : "site.*." + std::to_string(i) + ".x";
  }
  std::mt19937 random(1);
  std::vector<std::string> subjects(65'536);
  for (std::string& subject : subjects) subject = start_of(random() % count) + ".x";
  print_row(wildcards ? "wildcards" : "literal", subjects, subscriptions);
}

void print_built_in() {
  for (const bool wildcards : {false, true})
    for (const uint32_t count : {1'000u, 100'000u, 1'000'000u}) print_one_each(count, wildcards);
  for (const uint32_t count : {100u, 10'000u})
    print_row("one subject", {"news"}, std::vector<Subscription>(count, {"news", ""}));
  print_row("no subscriber", {"weather"}, std::vector<Subscription>(100, {"news", ""}));
  const std::string inbox = "_INBOX.Mh6pH2dK0Zq0T8aX4bW9cR.";
  std::vector<std::string> replies(200'000);
  for (size_t i = 0; i < replies.size(); ++i) replies[i] = inbox + std::to_string(i);
  print_row("replies", replies, {{inbox + '*', ""}});
}

}  // namespace

int main(int argc, char** argv) {
  if (argc == 1) {
    print_head();
    print_built_in();
    return 0;
  }
  if (argc != 3) {
    std::fputs(
        "usage: ./dev bench routing [SUBJECTS SUBSCRIPTIONS]\n"
        "Both are text files with one entry on each line. A subscription may have wildcards, and "
        "the name of a queue\n"
        "group after a blank.\n",
        stderr);
    return 64;
  }
  std::string fault;
  const auto subjects = pipit::routing::read_subjects(argv[1], fault);
  const auto subscriptions =
      subjects ? pipit::routing::read_subscriptions(argv[2], fault) : std::nullopt;
  if (!subscriptions) {
    std::fprintf(stderr, "%s\n", fault.c_str());
    return 1;
  }
  print_head();
  print_row("your lists", *subjects, *subscriptions);
  return 0;
}
