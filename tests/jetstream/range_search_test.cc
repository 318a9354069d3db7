// Proves that a search in slices finds what one listing of the whole stream does, in both kinds of store.
#include "jetstream/read/range_search.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>

#include "jetstream/setup/pattern_set.h"
#include "tests/jetstream/store/store_fixture.h"
#include "tests/jetstream/store/store_kinds.h"

namespace pipit::js::store::range_search_test {
namespace {

using Want = RangeSearch::Want;

// Returns the number of its slices.
int check_search(Snapshot& snapshot, const SubjectFilter& filter, Sequences expected,
                 SequenceRange range, Want want, size_t count) {
  std::erase_if(expected, [range](uint64_t seq) { return seq < range.first || seq > range.last; });
  if (want == Want::last) std::ranges::reverse(expected);
  expected.resize(std::min(count, expected.size()));
  std::ranges::sort(expected);
  RangeSearch search(snapshot, filter, range, want, count);
  int slices = 1;
  while (!search.run([] { return int64_t{0}; }, 0).value()) ++slices;
  CHECK(search.found() == expected);
  return slices;
}

TEST_CASE_TEMPLATE("a search in slices finds the first or last matches of a range", Kind, KINDS) {
  Fixture<Kind> f;
  f.make({.max_msgs = 5000});
  for (int i = 1; i <= 5200; ++i) {
    const bool is_burst = i > 1000 && i <= 1400;
    f.add((is_burst ? "a.burst." : i % 997 == 0 ? "a.rare." : "a.usual.") + std::to_string(i % 3));
  }
  f.settle();
  const auto snapshot = f.store->snapshot(f.id).value();
  for (const char* pattern : {"a.burst.*", "*.rare.*", "a.usual.1", ">"}) {
    const SubjectFilter filter = filter_of(pattern);
    const Sequences all = snapshot->list(filter, 0, 10'000).value();
    REQUIRE(!all.empty());
    for (const SequenceRange range :
         {SequenceRange{1, UINT64_MAX}, {1, 1200}, {1300, 4000}, {1, 0}, {6000, 7000}})
      for (const Want want : {Want::first, Want::last})
        for (const size_t count : {1U, 51U})
          check_search(*snapshot, filter, all, range, want, count);
  }
  for (const Want want : {Want::first, Want::last})
    CHECK(check_search(*snapshot, filter_of("*.none.*"), {}, {1, UINT64_MAX}, want, 1) > 1);
}

}  // namespace
}  // namespace pipit::js::store::range_search_test
