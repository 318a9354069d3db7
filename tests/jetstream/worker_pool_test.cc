// Proves that jobs share the threads of a pool, that the steps of one never overlap, and that none comes after its
// end.
#include "jetstream/runtime/worker_pool.h"

#include <doctest/doctest.h>

#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <vector>

namespace crew_test {
namespace {

using pipit::js::WorkerPool;

void say_nothing(const std::string&) {}

TEST_CASE("many jobs run on a few threads, and the steps of each one after the other") {
  constexpr int kJobs = 200, kSteps = 20;
  struct Work {
    std::atomic<int> running{0};
    int steps = 0;
    bool overlapped = false;
    std::promise<void> done;
    std::unique_ptr<WorkerPool::Job> job;
  };
  WorkerPool pool(3, say_nothing);
  std::vector<Work> all(kJobs);
  for (Work& work : all) {
    work.job = std::make_unique<WorkerPool::Job>([&work] {
      work.overlapped |= work.running++ != 0;
      const bool last = ++work.steps == kSteps;
      --work.running;
      if (last) work.done.set_value();
      return last ? WorkerPool::Next::when_woken : WorkerPool::Next::at_once;
    });
    work.job->wake();  // does nothing yet
    work.job->begin(pool);
    work.job->wake();
  }
  for (Work& work : all)
    REQUIRE(work.done.get_future().wait_for(std::chrono::seconds(30)) == std::future_status::ready);
  CHECK(pool.threads() <= 3);
  for (Work& work : all) {
    work.job->end();
    work.job->wake();
    CHECK(work.steps == kSteps);
    CHECK_FALSE(work.overlapped);
  }
}

TEST_CASE("a job that waits does not keep others waiting, and its end waits for its step") {
  WorkerPool pool(2, say_nothing);
  std::promise<void> entered, go_on, other_ran;
  std::atomic<bool> ended{false};
  WorkerPool::Job slow([&] {
    entered.set_value();
    go_on.get_future().wait();
    ended = true;
    return WorkerPool::Next::when_woken;
  });
  WorkerPool::Job other([&] {
    other_ran.set_value();
    return WorkerPool::Next::when_woken;
  });
  slow.begin(pool);
  other.begin(pool);
  CHECK(pool.threads() == 0);
  slow.wake();
  entered.get_future().wait();
  other.wake();
  REQUIRE(other_ran.get_future().wait_for(std::chrono::seconds(30)) == std::future_status::ready);
  CHECK(pool.threads() == 2);
  other.end();
  go_on.set_value();
  slow.end();
  CHECK(ended);
}

}  // namespace
}  // namespace crew_test
