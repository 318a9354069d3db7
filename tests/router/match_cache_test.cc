// Proves that MatchCache never answers anything but what a walk of the trie would, whatever changes
// in between; that changes elsewhere leave its entries valid; and that entries and bytes are
// bounded.
#include "server/router/match_cache.h"

#include <deque>
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include <doctest/doctest.h>

#include "tests/router/interest_list.h"

namespace pipit::router::match_cache_test {
namespace {

SubRef ref(uint32_t id) { return {id, id, id, 0, 0}; }

struct Fixture {
  Epoch epoch;
  SubjectTrie trie{epoch};
  MatchCache cache{trie};

  // Was the answer remembered?
  bool hits(std::string_view subject) {
    const uint64_t before = cache.stats().hits;
    cache.find(subject);
    return cache.stats().hits > before;
  }
};

TEST_CASE_FIXTURE(Fixture, "nobody's interest is an empty result that is remembered") {
  const MatchResult* result = cache.find("foo");
  REQUIRE(result != nullptr);
  CHECK(result->empty());
  CHECK(hits("foo"));
  CHECK(cache.stats().entries == 1);
  CHECK(cache.stats().lookups == 2);
}

TEST_CASE_FIXTURE(Fixture, "a change that concerns the subject is seen by the next find") {
  CHECK(cache.find("a.b.c")->empty());
  uint32_t id = 0;
  for (const char* pattern : {"a.b.c", "a.b.*", "a.b.>", "a.*.c", "a.>", "*.b.c", ">", "*.*.*"}) {
    CAPTURE(pattern);
    REQUIRE(trie.insert(pattern, "", ref(++id)));
    CHECK(cache.find("a.b.c")->plain.size() == id);
    CHECK(hits("a.b.c"));
  }
  for (const char* pattern : {"a.b.c", "a.b.*", "a.b.>", "a.*.c", "a.>", "*.b.c", ">", "*.*.*"}) {
    CAPTURE(pattern);
    REQUIRE(trie.remove(pattern, "", ref(9 - id)));
    CHECK(cache.find("a.b.c")->plain.size() == --id);
  }
  CHECK(cache.stats().entries == 1);
}

TEST_CASE_FIXTURE(Fixture, "subjects of one and two tokens see the wildcards that concern them") {
  CHECK(cache.find("a")->empty());
  CHECK(cache.find("a.b")->empty());
  REQUIRE(trie.insert("*", "", ref(1)));
  REQUIRE(trie.insert("a.*", "", ref(2)));
  CHECK(cache.find("a")->plain.size() == 1);
  CHECK(cache.find("a.b")->plain.size() == 1);
  REQUIRE(trie.insert(">", "", ref(3)));
  CHECK(cache.find("a")->plain.size() == 2);
  CHECK(cache.find("a.b")->plain.size() == 2);
}

TEST_CASE_FIXTURE(Fixture, "inboxes that come and go leave other subjects in the cache") {
  REQUIRE(trie.insert("orders.*", "", ref(1)));
  REQUIRE(trie.insert("_INBOX.mine.*", "", ref(2)));
  cache.find("orders.new");
  cache.find("_INBOX.mine.42");
  int orders = 0, replies = 0;
  for (uint32_t i = 0; i < 50; ++i) {
    const std::string inbox = "_INBOX.other" + std::to_string(i);
    REQUIRE(trie.insert(inbox + ".*", "", ref(100 + i)));
    REQUIRE(trie.insert(inbox, "", ref(200 + i)));
    orders += hits("orders.new");
    replies += hits("_INBOX.mine.42");
  }
  // Stripes are shared by chance, so a few may miss.
  CHECK(orders >= 45);
  CHECK(replies >= 45);
}

TEST_CASE_FIXTURE(Fixture, "any number of changes under another first token keeps every entry") {
  constexpr uint32_t kSubjects = 100;
  const auto order = [](uint32_t i) { return "orders." + std::to_string(i); };
  for (uint32_t i = 0; i < kSubjects; ++i) REQUIRE(trie.insert(order(i), "", ref(i)));
  for (uint32_t i = 0; i < kSubjects; ++i) cache.find(order(i));
  for (uint32_t i = 0; i < 10'000; ++i) {
    const std::string inbox = "_INBOX." + std::to_string(i) + (i % 2 == 0 ? "" : ".*");
    trie.insert(inbox, "", ref(i));
    trie.remove(inbox, "", ref(i));
  }
  for (uint32_t i = 0; i < kSubjects; ++i) CHECK(hits(order(i)));
  REQUIRE(trie.insert(order(0), "", ref(kSubjects)));
  CHECK(cache.find(order(0))->plain.size() == 2);
}

TEST_CASE_FIXTURE(Fixture,
                  "an entry keeps its result if a change leaves the subscribers the same") {
  REQUIRE(trie.insert("a.b", "", ref(1)));
  REQUIRE(trie.insert("a.*", "q", ref(2)));
  const MatchRef first = MatchRef::share(cache.find("a.b"));
  REQUIRE(trie.insert("*.c", "", ref(3)));
  CHECK(cache.find("a.b") == &*first);
  // The same subscriber, but no longer by a literal.
  REQUIRE(trie.remove("a.b", "", ref(1)));
  REQUIRE(trie.insert("*.b", "", ref(1)));
  CHECK(!cache.find("a.b")->has_literal);
}

TEST_CASE_FIXTURE(Fixture, "a result that is shared survives the change of its subject") {
  REQUIRE(trie.insert("s", "", ref(1)));
  const MatchRef kept = MatchRef::share(cache.find("s"));
  REQUIRE(trie.remove("s", "", ref(1)));
  CHECK(cache.find("s")->empty());
  CHECK(kept->plain.front() == ref(1));
}

TEST_CASE_FIXTURE(Fixture,
                  "subjects of one subscription share a result, until one of them changes") {
  REQUIRE(trie.insert("a.*", "", ref(1)));
  const MatchRef first = MatchRef::share(cache.find("a.1"));
  CHECK(cache.find("a.2") == &*first);
  REQUIRE(trie.insert("a.2", "q", ref(2)));
  CHECK(cache.find("a.2")->groups.size() == 1);
  CHECK(cache.find("a.1")->groups.empty());
  // The same slots, but another subscription.
  SubRef later = ref(1);
  ++later.generation;
  REQUIRE(trie.remove("a.*", "", ref(1)));
  REQUIRE(trie.insert("a.*", "", later));
  CHECK(cache.find("a.1")->plain == std::vector{later});
  CHECK(first->plain == std::vector{ref(1)});
}

TEST_CASE_FIXTURE(Fixture, "a subject that is expected seldom is answered, and gets no entry") {
  REQUIRE(trie.insert("a.1", "", ref(1)));
  cache.expect_seldom("a.1");
  for (int i = 0; i < 3; ++i) CHECK(cache.find("a.1")->plain == std::vector{ref(1)});
  CHECK(cache.stats().entries == 0);
  cache.expect_seldom("a.2");
  cache.find("a.1");
  CHECK(hits("a.1"));
}

TEST_CASE("a cache has no more entries than its capacity and still answers right") {
  Epoch epoch;
  SubjectTrie trie(epoch);
  for (const uint32_t capacity : {1u, 3u, 6u, 8u, 100u, 1024u}) {
    CAPTURE(capacity);
    MatchCache cache(trie, capacity);
    for (uint32_t i = 0; i < 3000; ++i) {
      const std::string subject = "s." + std::to_string(i);
      REQUIRE(trie.insert(subject, "", ref(i)));
      REQUIRE(cache.find(subject)->plain.size() == 1);
      REQUIRE(cache.find("s." + std::to_string(i / 2))->plain.front() == ref(i / 2));
      REQUIRE(cache.stats().entries <= capacity);
    }
    for (uint32_t i = 0; i < 3000; ++i) REQUIRE(trie.remove("s." + std::to_string(i), "", ref(i)));
  }
}

TEST_CASE_FIXTURE(Fixture, "subjects of every length that differ in one byte are told apart") {
  for (size_t size = 1; size <= 34; ++size) {
    const std::string subject(size, 'a');
    REQUIRE(trie.insert(subject, "", ref(1)));
    for (size_t at = 0; at < size; ++at) {
      std::string other = subject;
      other[at] = 'b';
      for (int i = 0; i < 2; ++i) REQUIRE(cache.find(subject)->plain.size() == 1);
      REQUIRE_MESSAGE(cache.find(other)->empty(), other);
    }
  }
}

TEST_CASE("a cache that is three quarters full finds nearly all subjects") {
  constexpr uint32_t kCapacity = 4096, kSubjects = kCapacity / 4 * 3;
  Epoch epoch;
  const SubjectTrie trie(epoch);
  MatchCache cache(trie, kCapacity);
  uint64_t before = 0;
  for (int round = 0; round < 6; ++round) {
    before = cache.stats().hits;
    for (uint32_t i = 0; i < kSubjects; ++i) cache.find(std::to_string(i));
  }
  CHECK(cache.stats().hits - before > kSubjects * 95 / 100);
}

TEST_CASE("bytes are bounded too: long subjects and large results push others out") {
  Epoch epoch;
  SubjectTrie trie(epoch);
  MatchCache cache(trie, 64);
  for (uint32_t i = 0; i < 1000; ++i) REQUIRE(trie.insert("big.>", "", ref(i)));
  for (uint32_t i = 0; i < 200; ++i) {
    CHECK(cache.find("big." + std::to_string(i))->plain.size() == 1000);
    CHECK(cache.stats().bytes <= 64 * 1024);
  }
  CHECK(cache.stats().entries < 5);
  for (uint32_t i = 0; i < 200; ++i) {
    cache.find(std::string(900, 'x') + std::to_string(i));
    CHECK(cache.stats().bytes <= 64 * 1024);
  }
}

TEST_CASE("caches share a limit, and what nobody asks for is removed first") {
  constexpr uint64_t kMax = 256 * 1024;
  Epoch epoch;
  SubjectTrie trie(epoch);
  MatchMemory memory(kMax);
  const auto find_twice = [](MatchCache& cache, const std::string& subject) {
    cache.find(subject);  // it is kept from the second time on
    cache.find(subject);
  };
  auto idle = std::make_unique<MatchCache>(trie, 4096, &memory);
  MatchCache regular(trie, 4096, &memory), busy(trie, 4096, &memory);
  for (int i = 0; i < 500; ++i) find_twice(*idle, "idle." + std::to_string(i));
  for (int i = 0; i < 20; ++i) find_twice(regular, "regular." + std::to_string(i));
  REQUIRE(idle->stats().entries > 400);
  uint64_t found = 0;
  for (int i = 0; i < 20'000; ++i) {
    find_twice(busy, "ever.new." + std::to_string(i));
    const uint64_t before = regular.stats().hits;
    regular.find("regular." + std::to_string(i % 20));
    found += regular.stats().hits - before;
    CHECK(memory.bytes() <= kMax);
  }
  CHECK(idle->stats().entries == 0);
  CHECK(found == 20'000);
  CHECK(busy.stats().entries > 100);
  idle.reset();
  find_twice(busy, "after");
  CHECK(memory.bytes() <= kMax);
}

TEST_CASE("a cache that loses its last entry frees its tables") {
  Epoch epoch;
  SubjectTrie trie(epoch);
  MatchMemory memory(kMatchMemoryBytes);
  MatchCache idle(trie, kMatchCacheEntries, &memory), busy(trie, kMatchCacheEntries, &memory);
  for (int i = 0; i < 2 * 2000; ++i) idle.find("idle." + std::to_string(i / 2));
  REQUIRE(memory.bytes() - idle.stats().bytes > 128 * 1024);
  busy.find("busy");
  memory.shrink_to(0);
  REQUIRE(idle.stats().entries == 0);
  CHECK(memory.bytes() < 1024);
  CHECK(idle.find("idle.0")->empty());
}

TEST_CASE("a full cache keeps its entries under a cycle of more subjects, and adopts a new one") {
  Epoch epoch;
  const SubjectTrie trie(epoch);
  MatchMemory memory(128 * 1024);
  MatchCache cache(trie, 4096, &memory);
  const auto hits_of_round = [&](const std::string& prefix, int subjects) {
    const uint64_t before = cache.stats().hits;
    for (int i = 0; i < subjects; ++i) cache.find(prefix + std::to_string(i));
    return cache.stats().hits - before;
  };
  for (int round = 0; round < 6; ++round) hits_of_round("old", 4000);
  REQUIRE(cache.stats().entries < 2000);
  const uint64_t hits = hits_of_round("old", 4000);
  CHECK(hits > cache.stats().entries * 8 / 10);
  for (int round = 0; round < 200; ++round) hits_of_round("new", 50);
  CHECK(hits_of_round("new", 50) == 50);
}

TEST_CASE_FIXTURE(Fixture, "subjects share a queue group's members until the group changes") {
  for (uint32_t i = 0; i < 3; ++i) REQUIRE(trie.insert("a.*.x", "q", ref(i)));
  REQUIRE(trie.insert("a.*.y", "", ref(10)));
  const MatchRef first = MatchRef::share(cache.find("a.1.x"));
  REQUIRE(trie.insert("a.2.x", "", ref(11)));
  REQUIRE(trie.insert("a.*.z", "", ref(12)));
  for (const char* subject : {"a.1.x", "a.2.x"})
    CHECK(cache.find(subject)->groups.data() == first->groups.data());
  REQUIRE(trie.insert("a.3.x", "q", ref(13)));
  CHECK(cache.find("a.3.x")->groups[0].members.size() == 4);
  REQUIRE(trie.remove("a.*.x", "q", ref(0)));
  CHECK(cache.find("a.4.x")->groups[0].members.size() == 2);
  REQUIRE(trie.insert("a.*.x", "r", ref(0)));
  CHECK(cache.find("a.5.x")->groups.size() == 2);
  CHECK(first->groups[0].members.size() == 3);
}

TEST_CASE("a limit for many caches holds, however their sizes change") {
  Epoch epoch;
  SubjectTrie trie(epoch);
  for (int i = 0; i < 200; ++i) REQUIRE(trie.insert("large.>", "", ref(static_cast<uint32_t>(i))));
  MatchMemory memory(64 * 1024);
  std::mt19937 random(5);
  std::vector<std::unique_ptr<MatchCache>> caches(50);
  for (int step = 0; step < 50'000; ++step) {
    std::unique_ptr<MatchCache>& cache = caches[random() % caches.size()];
    if (cache == nullptr || random() % 500 == 0)
      cache = std::make_unique<MatchCache>(trie, 256, &memory);
    const bool is_large = random() % 10 == 0;
    const auto subject = (is_large ? "large." : "small.") + std::to_string(random() % 300);
    REQUIRE(cache->find(subject)->plain.size() == (is_large ? 200 : 0));
    REQUIRE(memory.bytes() <= 64 * 1024);
  }
  caches.clear();
  CHECK(memory.bytes() == 0);
}

TEST_CASE_FIXTURE(Fixture, "subjects beyond a length are answered but not kept") {
  const std::string longest(5000, 'x');
  REQUIRE(trie.insert(longest, "", ref(1)));
  CHECK(cache.find(longest)->plain.size() == 1);
  CHECK(cache.find("*")->empty());
  CHECK(!hits(longest));
  CHECK(cache.stats().entries == 1);
}

TEST_CASE_FIXTURE(Fixture, "a single result larger than the budget is kept while it is used") {
  MatchCache small(trie, 8);
  for (uint32_t i = 0; i < 2000; ++i) REQUIRE(trie.insert("huge", "", ref(i)));
  CHECK(small.find("huge")->plain.size() == 2000);
  CHECK(small.find("huge")->plain.size() == 2000);
  CHECK(small.stats().hits == 1);
}

TEST_CASE_FIXTURE(Fixture, "subjects used once do not push out one that is in use") {
  MatchCache small(trie, 64);
  small.find("busy");
  small.find("busy");
  uint32_t kept = 0;
  for (uint32_t i = 0; i < 2000; ++i) {
    small.find("once." + std::to_string(i));
    const uint64_t before = small.stats().hits;
    small.find("busy");
    kept += small.stats().hits > before;
  }
  CHECK(kept > 1990);
}

TEST_CASE_FIXTURE(Fixture, "a cache with some entries keeps a subject from the second time on") {
  for (uint32_t i = 0; i < 20'000; ++i) cache.find("once." + std::to_string(i));
  const uint64_t entries = cache.stats().entries;
  CHECK(entries < 4000);
  REQUIRE(trie.insert("again", "", ref(1)));
  CHECK(cache.find("again")->plain.size() == 1);
  CHECK(cache.find("again")->plain.size() == 1);
  CHECK(hits("again"));
  CHECK(cache.stats().entries <= entries + 1);
}

TEST_CASE_FIXTURE(Fixture, "of many inboxes only one that is used again and again gets an entry") {
  for (uint32_t i = 0; i < 20'000; ++i) cache.find("once." + std::to_string(i));
  REQUIRE(trie.insert("_INBOX.mine.*", "", ref(1)));
  cache.find("_INBOX.mine.first");
  cache.find("_INBOX.mine.second");
  const uint64_t entries = cache.stats().entries;
  for (uint32_t i = 0; i < 400; ++i) cache.find("_INBOX.mine." + std::to_string(i / 4));
  CHECK(cache.stats().entries == entries);
  for (uint32_t i = 0; i < 100; ++i) CHECK(cache.find("_INBOX.mine.pull")->plain.size() == 1);
  CHECK(cache.stats().entries == entries + 1);
  REQUIRE(trie.remove("_INBOX.mine.*", "", ref(1)));
  CHECK(cache.find("_INBOX.mine.pull")->empty());
}

TEST_CASE_FIXTURE(Fixture, "a result that was not kept stays with whoever shared it") {
  for (uint32_t i = 0; i < 5'000; ++i) cache.find("once." + std::to_string(i));
  REQUIRE(trie.insert("in.*", "", ref(1)));
  REQUIRE(trie.insert("in.a", "q", ref(2)));
  const MatchRef a = MatchRef::share(cache.find("in.a"));
  const MatchRef b = MatchRef::share(cache.find("in.b"));
  CHECK(cache.find("none.c")->empty());
  CHECK(a->plain.size() == 1);
  CHECK(a->groups.size() == 1);
  CHECK(b->plain.size() == 1);
  CHECK(b->groups.empty());
}

// Subjects with a subscriber each and no entry, whose results go to another reactor.
struct MailFixture {
  static constexpr uint32_t kSubjects = 500;
  static constexpr uint64_t kMax = 1024 * 1024;

  MailFixture() {
    for (uint32_t i = 0; i < kSubjects; ++i) trie.insert("s." + std::to_string(i), "", ref(i));
  }
  // The receiver is at most `backlog` messages behind.
  void send(MatchCache& cache, uint32_t messages, size_t backlog) {
    for (uint32_t i = 0; i < messages; ++i) {
      const std::string subject = "s." + std::to_string(i % kSubjects);
      cache.expect_seldom(subject);
      mail.emplace_back(MatchRef::share(cache.find(subject)), ref(i % kSubjects));
      deliver(backlog);
    }
  }
  void deliver(size_t backlog) {
    for (; mail.size() > backlog; mail.pop_front())
      REQUIRE(mail.front().first->plain == std::vector{mail.front().second});
  }

  Epoch epoch;
  SubjectTrie trie{epoch};
  MatchMemory memory{kMax};
  std::deque<std::pair<MatchRef, SubRef>> mail;
};

TEST_CASE_FIXTURE(MailFixture, "results are reused after their delivery, and count as memory") {
  constexpr size_t kBacklog = 100;
  MatchCache cache(trie, kMatchCacheEntries, &memory);
  send(cache, 1000, 0);
  CHECK(memory.bytes() == 0);
  send(cache, 1000, kBacklog);
  const uint64_t bytes = memory.bytes();
  CHECK(bytes >= (kBacklog - 1) * (sizeof(MatchResult) + sizeof(SubRef)));
  CHECK(bytes <= 4 * kBacklog * sizeof(MatchResult));
  // A new result has no record yet, so the mark tells a reused one.
  for (int round = 0; round < 4; ++round) {
    send(cache, kBacklog, kBacklog);
    for (const auto& each : mail) each.first->first_record = this;
  }
  send(cache, 1000, kBacklog);
  for (const auto& each : mail) CHECK(each.first->first_record == this);
  CHECK(memory.bytes() == bytes);
  CHECK(cache.stats().entries == 0);
}

TEST_CASE_FIXTURE(MailFixture,
                  "results that wait for reuse are freed, even before their delivery") {
  auto cache = std::make_unique<MatchCache>(trie, kMatchCacheEntries, &memory);
  send(*cache, 1000, 100);
  REQUIRE(memory.bytes() > 0);
  SUBCASE("when memory is short") { memory.shrink_to(0); }
  SUBCASE("with their cache") { cache.reset(); }
  CHECK(memory.bytes() == 0);
  mail.pop_back();  // the cache may still have its last result
  for (const auto& each : mail) CHECK(each.first->refs == 1);
  deliver(0);
}

TEST_CASE_FIXTURE(MailFixture, "a receiver that stalls does not fill the memory with results") {
  std::vector<std::unique_ptr<MatchCache>> caches;
  for (int i = 0; i < 30; ++i) {
    caches.push_back(std::make_unique<MatchCache>(trie, kMatchCacheEntries, &memory));
    send(*caches.back(), 1000, SIZE_MAX);
    CHECK(memory.bytes() <= (i == 0 ? kMax / 16 : kMax));
  }
  CHECK(memory.bytes() > kMax / 2);
  deliver(0);
  caches.clear();
  CHECK(memory.bytes() == 0);
}

// Patterns and subjects from so few tokens that they often meet. A wildcard as the first token is
// rare, because its change makes all entries walk again, which would hide a stale one.
std::string random_subject(std::mt19937& random, bool with_wildcards) {
  std::string subject;
  for (size_t left = 1 + random() % 3; left > 0; --left) {
    if (with_wildcards && random() % (subject.empty() ? 30 : 4) == 0)
      subject += left == 1 && random() % 2 == 0 ? '>' : '*';
    else
      subject += static_cast<char>('a' + random() % 5);
    if (left > 1) subject += '.';
  }
  return subject;
}

// Everything that delivery reads from a result.
std::vector<uint32_t> content_of(const MatchResult& result) {
  std::vector<uint32_t> content{result.has_literal};
  for (const SubRef& member : result.plain) content.push_back(member.sub);
  for (const ReactorSlice& slice : result.slices)
    content.insert(content.end(), {slice.reactor, slice.begin, slice.end});
  for (const QueueGroup& group : result.groups) {
    content.insert(content.end(), group.name.begin(), group.name.end());
    for (const SubRef& member : group.members) content.push_back(member.sub);
  }
  return content;
}

TEST_CASE("found results equal a new match, and stay so while they are kept, whatever changes") {
  for (uint32_t seed = 1; seed <= 6; ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    Epoch epoch;
    SubjectTrie trie(epoch);
    MatchMemory memory(seed % 2 == 0 ? 48 * 1024 : 1024 * 1024);
    std::deque<std::pair<MatchRef, std::vector<uint32_t>>> mail;
    std::vector<InterestList::Subscription> subscriptions;
    // With 1,500 subscriptions, some results are too large to be reused.
    const size_t most = seed <= 2 ? 10 : seed <= 4 ? 100 : 1500;
    const auto subscribe = [&](uint32_t id) {
      const char* const queue = random() % 8 != 0 ? "" : random() % 2 == 0 ? "q" : "r";
      const SubRef added{id, id, id, static_cast<uint16_t>(random() % 3), 0};
      subscriptions.push_back({random_subject(random, true), queue, added});
      REQUIRE(trie.insert(subscriptions.back().pattern, queue, added));
    };
    uint32_t id = 0;
    while (id < most) subscribe(++id);
    {
      MatchCache roomy(trie, 1024, &memory), tiny(trie, 2, &memory);
      for (uint32_t step = 0; step < 4000; ++step) {
        if (random() % 12 == 0) subscribe(++id);
        if (random() % 12 == 0 && subscriptions.size() > most) {
          std::swap(subscriptions[random() % subscriptions.size()], subscriptions.back());
          const InterestList::Subscription& last = subscriptions.back();
          REQUIRE(trie.remove(last.pattern, last.queue, last.ref));
          subscriptions.pop_back();
        }
        if (random() % 1000 == 0) trie.forget_changes();
        if (random() % 1000 == 0) memory.shrink_to(0);
        const std::string subject = random_subject(random, false);
        const MatchResult* const found = (random() % 2 == 0 ? roomy : tiny).find(subject);
        const MatchRef expected = trie.match(subject);
        mail.emplace_back(MatchRef::share(found),
                          expected ? content_of(*expected) : content_of(MatchResult()));
        REQUIRE_MESSAGE(content_of(*found) == mail.back().second, subject << " at step " << step);
        for (size_t backlog = random() % 64; mail.size() > backlog; mail.pop_front())
          REQUIRE(content_of(*mail.front().first) == mail.front().second);
        REQUIRE(memory.bytes() >= roomy.stats().bytes + tiny.stats().bytes);
      }
      CHECK(roomy.stats().hits > 0);
    }
    CHECK(memory.bytes() == 0);
  }
}

TEST_CASE("random changes and finds agree with a list") {
  static const char* const kPatterns[] = {"a",     "a.b",   "a.*", "*.b", "a.>", ">",     "a.b.c",
                                          "a.b.*", "a.*.c", "*",   "b",   "b.c", "a.b.>", "*.*.c"};
  static const char* const kSubjects[] = {"a",     "b", "a.b",  "b.c", "a.b.c",
                                          "a.x.c", "x", "a..b", ""};
  std::mt19937 random(11);
  Epoch epoch;
  SubjectTrie trie(epoch);
  InterestList list;
  MatchCache cache(trie, 6);
  for (uint32_t step = 0; step < 20'000; ++step) {
    CAPTURE(step);
    if (random() % 4 == 0) {
      const char* pattern = kPatterns[random() % std::size(kPatterns)];
      const char* queue = random() % 2 == 0 ? "" : "q";
      REQUIRE(trie.insert(pattern, queue, ref(step)) == list.insert(pattern, queue, ref(step)));
    } else if (random() % 3 == 0 && !list.all().empty()) {
      const auto sub = list.all()[random() % list.all().size()];
      REQUIRE(trie.remove(sub.pattern, sub.queue, sub.ref));
      list.remove(sub.pattern, sub.queue, sub.ref);
      if (list.all().size() > 40) {
        const auto first = list.all().front();
        REQUIRE(trie.remove(first.pattern, first.queue, first.ref));
        list.remove(first.pattern, first.queue, first.ref);
      }
    }
    const char* subject = kSubjects[random() % std::size(kSubjects)];
    REQUIRE_MESSAGE(list.agrees(subject, cache.find(subject)), subject);
  }
  CHECK(cache.stats().hits > 1000);
}

TEST_CASE_FIXTURE(Fixture, "what comes by once is walked once, where nobody asks for single ones") {
  REQUIRE(trie.insert("ack.s.*.*", "", ref(1)));
  REQUIRE(trie.insert("ack.t.*.*", "", ref(2)));
  MatchCache small(trie, 8);
  const auto hits = [&small](std::string_view subject, uint32_t id) {
    const uint64_t before = small.stats().hits;
    CHECK(small.find(subject)->plain.front() == ref(id));
    return small.stats().hits - before;
  };
  for (int i = 0; i < 100; ++i) small.find("x." + std::to_string(i));
  uint64_t found = 0;
  for (int i = 0; i < 100; ++i)
    found += hits("ack.s.c." + std::to_string(i), 1) + hits("ack.t.d." + std::to_string(i), 2);
  CHECK(found > 180);
  CHECK(small.find("ack.s.c")->empty());
  CHECK(small.find("ack.s.c.1.2")->empty());
  CHECK(small.find("ack.s..1")->empty());
  CHECK(small.find("ack.s.c.")->empty());
  REQUIRE(trie.insert("ack.s.*.7", "", ref(3)));
  CHECK(small.find("ack.s.c.7")->plain.size() == 2);
  CHECK(small.find("ack.s.c.8")->plain.size() == 1);
}

TEST_CASE("results that many subjects share agree with a list") {
  static const char* const kPatterns[] = {"a.*.*",   "a.>",   "a.s.*", "a.s.1", "a.*.2", "*.s.>",
                                          "a.s.*.4", "a.s.>", "*.*.3", "b.*",   "*.*",   "a.s.t.*"};
  std::mt19937 random(12);
  Epoch epoch;
  SubjectTrie trie(epoch);
  InterestList list;
  MatchCache cache(trie, 1);
  for (uint32_t step = 0; step < 20'000; ++step) {
    if (random() % 40 == 0) {
      const char* pattern = kPatterns[random() % std::size(kPatterns)];
      REQUIRE(trie.insert(pattern, "", ref(step)) == list.insert(pattern, "", ref(step)));
    } else if (random() % 40 == 0 && !list.all().empty()) {
      const auto sub = list.all()[random() % list.all().size()];
      REQUIRE(trie.remove(sub.pattern, sub.queue, sub.ref));
      list.remove(sub.pattern, sub.queue, sub.ref);
    }
    std::string subject = random() % 8 == 0 ? "b" : "a";
    for (size_t more = random() % 4; more > 0; --more)
      subject += random() % 2 == 0 ? ".s" : '.' + std::to_string(random() % 50);
    CAPTURE(subject);
    REQUIRE(list.agrees(subject, cache.find(subject)));
  }
}

}  // namespace
}  // namespace pipit::router::match_cache_test
