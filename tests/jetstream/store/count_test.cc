// Proves that a count which is brought up to date equals a new one, whatever happened to the stream in between.
#include <algorithm>
#include <array>
#include <random>
#include <string_view>

#include "tests/jetstream/store/store_kinds.h"

namespace pipit::js::store::count_test {
namespace {

constexpr std::array<std::string_view, 4> kNames{"0", "1", "2", "3"};  // of 16 subjects

TEST_CASE_TEMPLATE("a count that goes on from an earlier one is right", Kind, KINDS) {
  SubjectFilter some;
  some.matches = [](std::string_view subject) { return std::ranges::count(kNames, subject) > 0; };
  some.subjects = kNames;
  for (const int per_subject : {1, 3}) {
    CAPTURE(per_subject);
    Fixture<Kind> f;
    f.make({.max_msgs_per_subject = per_subject});
    std::mt19937 random(static_cast<unsigned>(per_subject));
    Counted before;
    uint64_t from = 1;
    for (int step = 0; step < 150; ++step) {
      CAPTURE(step);
      for (size_t more = random() % 3 == 0 ? 0 : random() % 20; more > 0; --more)
        f.add(std::to_string(random() % 16));
      const uint64_t last = f.state().last_seq;
      if (random() % 10 == 0)
        REQUIRE(f.store->purge(f.id, {std::to_string(random() % 16), {}}, 0, 0).ok());
      if (random() % 10 == 0) {
        const uint64_t seq = last - std::min<uint64_t>(last, random() % 40);
        (void)f.store->remove(f.id, {seq, seq + random() % 2}, false).ok();  // it may have gone
      }
      if (random() % 3 > 0) f.settle();
      if (random() % 4 == 0) from = std::min(from + random() % 30, last + 1);
      const auto now = f.store->count_again(f.id, some, from, before, Patience::wait);
      REQUIRE(now.ok());
      const auto at_once = f.store->count_again(f.id, some, from, before, Patience::now);
      CHECK((at_once ? at_once.value().messages == now.value().messages
                     : at_once.error().code == Errc::timeout));
      CHECK(now.value().messages == f.store->list(f.id, some, from, 1'000'000).value().size());
      before = now.value();
    }
  }
}

TEST_CASE_TEMPLATE("who must not wait gets a count only if little has changed", Kind, KINDS) {
  Fixture<Kind> f;
  f.make({.max_msgs_per_subject = 1});
  SubjectFilter some;
  some.matches = [](std::string_view subject) { return subject == "1"; };
  for (int i = 0; i < 1100; ++i) f.add(std::to_string(i));
  f.settle();
  const auto refused = f.store->count_again(f.id, some, 1, {}, Patience::now);
  REQUIRE(!refused.ok());
  CHECK(refused.error().code == Errc::timeout);
  const auto first = f.store->count_again(f.id, some, 1, {}, Patience::wait);
  REQUIRE(first.ok());
  const auto again = f.store->count_again(f.id, some, 1, first.value(), Patience::now);
  REQUIRE(again.ok());
  CHECK(again.value().messages == 1);
}

TEST_CASE_FIXTURE(Fixture<InMemory>,
                  "in memory, too, a count that goes on looks only at what has changed") {
  constexpr int kSubjects = 5000;
  make({.max_msgs_per_subject = 1});
  int asked = 0;
  SubjectFilter even;
  even.matches = [&asked](std::string_view subject) {
    return ++asked, (subject.back() - '0') % 2 == 0;
  };
  for (int i = 0; i < kSubjects; ++i) add(std::to_string(i));
  Counted before;
  for (int round = 0; round < 5; ++round) {
    for (int i = 0; i < 20; ++i) add(std::to_string(100 * round + i));
    asked = 0;
    const auto now = store->count_again(id, even, 1, before, Patience::wait);
    REQUIRE(now.ok());
    CHECK(now.value().messages == kSubjects / 2);
    CHECK(asked < (round == 0 ? 2 * kSubjects : 100));
    before = now.value();
  }
}

}  // namespace
}  // namespace pipit::js::store::count_test
