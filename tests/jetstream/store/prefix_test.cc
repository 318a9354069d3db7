// Proves that a filter which says how its subjects begin gets the answers of one that does not, in
// memory, in the segment that is written and in sealed ones; and that few others are looked at.
#include <algorithm>
#include <random>

#include "jetstream/store/memory/memory_store.h"
#include "tests/jetstream/store/store_fixture.h"

namespace pipit::js::store::prefix_test {
namespace {

struct Filters {
  SubjectFilter with, without;
};

Filters beginning_with(std::string_view prefix) {
  Filters filters;
  filters.without.matches = [prefix](std::string_view subject) {
    return subject.starts_with(prefix) && subject.back() != '1';
  };
  filters.with = filters.without;
  filters.with.prefix = prefix;
  return filters;
}

// As `o.1.>` does.
Filters all_beginning_with(std::string_view prefix) {
  Filters filters;
  filters.without.matches = [prefix](std::string_view subject) {
    return subject.starts_with(prefix);
  };
  filters.with = filters.without;
  filters.with.prefix = prefix;
  filters.with.prefix_is_all = true;
  return filters;
}

using Counts = std::map<std::string, uint64_t>;

Counts subjects(Store& store, StreamId id, const SubjectFilter& filter) {
  Counts all;
  const auto add = [&](std::string_view subject, uint64_t n) { all[std::string(subject)] += n; };
  REQUIRE(store.subjects(id, filter, add).ok());
  return all;
}

void same(Store& store, StreamId id, std::mt19937_64& random,
          Filters (*filters)(std::string_view prefix)) {
  const auto seq_of = [](const Lookup<StoredMessage>& found) {
    return found.is_found() ? found.value().seq : 0;
  };
  const uint64_t last = store.state(id).value().last_seq;
  for (const char* prefix : {"o.", "o.1", "o.12.", "o.399.", "o.400.", "to.7.", "rare.", "z"}) {
    CAPTURE(prefix);
    const auto [with, without] = filters(prefix);
    for (int i = 0; i < 3; ++i) {
      const uint64_t from = random() % last;
      CHECK(seq_of(store.next(id, with, from)) == seq_of(store.next(id, without, from)));
      CHECK(store.list(id, with, from, 9).value() == store.list(id, without, from, 9).value());
      CHECK(store.count(id, with, from).value().messages ==
            store.count(id, without, from).value().messages);
      CHECK(store.last_each(id, with, from, last).value() ==
            store.last_each(id, without, from, last).value());
    }
    CHECK(subjects(store, id, with) == subjects(store, id, without));
    CHECK(seq_of(store.last_match(id, with)) == seq_of(store.last_match(id, without)));
    CHECK(store.find_last_match(id, with).value() == store.find_last_match(id, without).value());
  }
}

void same(Store& store, StreamId id, std::mt19937_64& random) {
  same(store, id, random, beginning_with);
  same(store, id, random, all_beginning_with);
}

// Orders of four states, a few other subjects, and holes.
template <class Settle>
void fill(Store& store, StreamId id, std::mt19937_64& random, Settle settle) {
  for (int i = 0; i < 4'000; ++i) {
    std::string subject = random() % 9 == 0 ? "to." : "";
    subject += "o." + std::to_string(random() % 400) + '.' + std::to_string(random() % 4);
    REQUIRE(store.append(id, {i == 2000 ? "rare.2" : subject, {}, "p"}).ok());
    if (i % 500 == 0) settle();
  }
  settle();
  for (uint64_t from = 1; from < 4'000; from += 1 + random() % 300)
    if (from != 2001) (void)store.remove(id, {from, from}, false).ok();
}

TEST_CASE_FIXTURE(StoreFixture, "a filter with a prefix gets no other answers than one without") {
  for (const uint64_t segment_bytes : {64u << 10, 8u << 20}) {
    store.reset();
    vfs.kill();
    for (const std::string& name : vfs.names()) REQUIRE(vfs.remove(name).ok());
    options.segment_bytes = options.first_segment_bytes = segment_bytes;
    open();
    make({});
    std::mt19937_64 random(segment_bytes);
    fill(*store, id, random, [this] { settle(); });
    same(*store, id, random);
    while (store->tidy()) settle();
    settle();
    same(*store, id, random);
    CHECK(subjects(*store, id, {"rare.2", {}}) == Counts{{"rare.2", 1}});
    CHECK(subjects(*store, id, {"rare.", {}}).empty());
    const uint64_t before = messages();
    const Filters order = beginning_with("o.12.");
    const uint64_t there = store->count(id, order.without, 0).value().messages;
    CHECK(there > 0);
    CHECK(store->purge(id, order.with, 0, 0).value().seq == there);
    CHECK(messages() == before - there);
  }
}

TEST_CASE("nor is it in memory") {
  SimClock clock;
  MemoryStore store(clock, counted_bytes);
  StreamId id = 0;
  REQUIRE(store.create_stream("S", {}, 1, id).ok());
  std::mt19937_64 random(1);
  fill(store, id, random, [] {});
  same(store, id, random);
}

TEST_CASE_FIXTURE(StoreFixture, "a filter that takes whatever begins so is not asked") {
  make({});
  for (int i = 0; i < 3'000; ++i) REQUIRE(append("key." + std::to_string(i % 2'000)).ok());
  settle();
  SubjectFilter filter;
  int asked = 0;
  filter.matches = [&asked](std::string_view) { return ++asked > 0; };
  filter.prefix = "key.";
  filter.prefix_is_all = true;
  CHECK(store->count(id, filter, 1).value().messages == 3'000);
  CHECK(store->count(id, filter, 1'501).value().messages == 1'500);
  const std::vector<uint64_t> lasts = store->last_each(id, filter, 3'000, 2'000).value();
  CHECK(lasts.size() == 2'000);
  CHECK(lasts.front() == 1'001);
  CHECK(std::ranges::is_sorted(lasts));
  CHECK(asked == 0);
  CHECK_FALSE(store->last_each(id, filter, 3'000, 1'999).ok());
}

TEST_CASE_FIXTURE(StoreFixture,
                  "of many subjects only those are looked at that begin as they should") {
  options.segment_bytes = options.first_segment_bytes = 4u << 20;
  open();
  make({});
  for (int i = 0; i < 60'000; ++i) {
    REQUIRE(append("order." + std::to_string(i) + ".new").ok());
    if (i % 1000 == 0) settle();
  }
  settle();
  while (store->tidy()) settle();
  for (const char* prefix : {"order.7.", "order.59000.", "order.x."}) {
    int looked = 0;
    SubjectFilter filter;
    filter.matches = [&, prefix](std::string_view subject) {
      ++looked;
      return subject.starts_with(prefix);
    };
    filter.prefix = prefix;
    CHECK((store->find_last_match(id, filter).value() == 0) == (prefix[6] == 'x'));
    CHECK((store->next(id, filter, 1).is_found()) == (prefix[6] != 'x'));
    CHECK(looked < 20'000);
  }
}

}  // namespace
}  // namespace pipit::js::store::prefix_test
