// Proves what the API's worker is told of a change whose parts met different fates. All of it is
// reported before anybody waits.
#include "jetstream/api/commit_wait.h"

#include <cerrno>

#include <doctest/doctest.h>

namespace pipit::js::commit_wait_test {
namespace {

const Error kFailed{Errc::io, EIO, "store", "it failed"};

TEST_CASE("a change is safe although what it deletes failed") {
  CommitWait commits;
  commits.begin();
  commits.durable(5);
  commits.failed({6, 7, kFailed});
  CHECK(commits.wait(5, AckWhen::durable, 7).ok());
}

TEST_CASE("a change that failed is an error although later deletions did not fail") {
  CommitWait commits;
  commits.begin();
  commits.failed({5, 5, kFailed});
  commits.durable(7);
  CHECK(commits.wait(5, AckWhen::durable, 7).error().sys_errno == EIO);
}

TEST_CASE("a change is waited for as it was promised: written, or durable") {
  CommitWait commits;
  commits.begin();
  commits.written(7);
  CHECK(commits.wait(5, AckWhen::written, 7).ok());
  commits.begin();
  commits.stop();
  CHECK(commits.wait(5, AckWhen::durable, 7).error().code == Errc::closed);
}

TEST_CASE(
    "a failed ticket stays failed after many later failures, and a pending one has no outcome") {
  CommitWait commits;
  for (store::Ticket ticket = 10; ticket < 1000; ticket += 2) {
    commits.failed({ticket, ticket, kFailed});
    commits.failed({1, 0, kFailed});
  }
  commits.durable(1000);
  CHECK(commits.wait(9, AckWhen::durable).ok());
  CHECK(!commits.wait(10, AckWhen::durable).ok());
  CHECK(commits.wait(997, AckWhen::durable).ok());
  CHECK(!commits.outcome(1001, AckWhen::durable).has_value());
}

}  // namespace
}  // namespace pipit::js::commit_wait_test
