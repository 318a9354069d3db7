// Proves that readers keep a message until its removal is committed, in their positions and across a rewrite.
#include <string>

#include "tests/jetstream/store/store_kinds.h"

namespace pipit::js::store::committed_test {
namespace {

TEST_CASE_TEMPLATE("readers' positions move only with a commit", Kind, InFile, InSealedFile) {
  Fixture<Kind> f;
  f.make({.max_msgs_per_subject = 1});
  f.add("a");
  f.add("b");
  f.settle();
  const uint64_t removals = f.store->committed(f.id).value().removals;
  SUBCASE("replacements") {}
  SUBCASE("a purge") { REQUIRE(f.store->purge(f.id, {}, 0, 0).ok()); }
  f.add("a");
  f.add("b");
  CHECK(f.state().first_seq == 3);
  const CommittedState pending = f.store->committed(f.id).value();
  CHECK(pending.first_seq == 1);
  CHECK(pending.last_seq == 2);
  CHECK(pending.removals == removals);
  CHECK(f.store->first_since(f.id, 0).value() == 1);
  CHECK(f.store->find_removed(f.id, Sequences{1, 2}).value().removed.empty());
  f.settle();
  const CommittedState after = f.store->committed(f.id).value();
  CHECK(after.first_seq == 3);
  CHECK(after.gapless_from == 3);
  CHECK(after.last_seq == 4);
  CHECK(after.removals > removals);
  CHECK(f.store->find_removed(f.id, Sequences{1, 2, 3}).value().removed == Sequences{1, 2});
}

TEST_CASE_FIXTURE(Fixture<InFile>, "a rewrite keeps a value whose replacement is not committed") {
  make({.max_msgs_per_subject = 1});
  add("key", "old");
  for (int i = 0; i < 100; ++i) add(i == 5 ? "idle" : "busy", std::string(1000, 'x'));
  settle();
  while (files->write_an_index()) {
  }
  add("key", "new");
  (void)files->take_moved();
  REQUIRE(files->tidy());
  REQUIRE(files->take_moved() > 0);
  CHECK(there() == Sequences{1, 7, 101});
  CHECK(store->committed(id).value().first_seq == 1);
  CHECK(store->find_removed(id, Sequences{1, 2, 6, 7, 8}).value().removed == Sequences{2, 6, 8});
  settle();
  CHECK(there() == Sequences{7, 101, 102});
}

}  // namespace
}  // namespace pipit::js::store::committed_test
