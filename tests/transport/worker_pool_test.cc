// Tests the order, the number of threads and the shutdown of a WorkerPool.
#include "transport/worker_pool.h"

#include <doctest/doctest.h>
#include <sys/resource.h>

#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>

#include "tests/support/latch.h"
#include "transport/platform/linux_call_filter.h"

namespace worker_pool_test {

using pipit::net::may_set_priority;
using pipit::net::WorkerPool;
using pipit::test::Latch;
using Clock = WorkerPool::Clock;

TEST_CASE("tasks run in order, and not before their time") {
  std::string ran;
  Latch posted(1), done(1);
  WorkerPool pool;
  pool.post([&] { posted.wait(); });
  const Clock::time_point due = Clock::now() + std::chrono::milliseconds(20);
  pool.post_at(due + std::chrono::milliseconds(1), [&] {
    ran += 'd';
    done.count_down();
  });
  pool.post_at(due, [&] { ran += Clock::now() >= due ? 'c' : '!'; });
  pool.post([&] { ran += 'a'; });
  CHECK(pool.try_post([&] { ran += 'b'; }));
  posted.count_down();
  done.wait();
  CHECK(ran == "abcd");
}

TEST_CASE("tasks run at the same time on as many threads as are allowed, and no more") {
  std::mutex mutex;
  std::set<std::thread::id> threads;
  Latch together(3), done(50);
  WorkerPool pool(3);
  for (int i = 0; i < 50; ++i)
    pool.post([&, i] {
      if (i < 3) together.arrive_and_wait();
      const std::lock_guard lock(mutex);
      threads.insert(std::this_thread::get_id());
      done.count_down();
    });
  done.wait();
  CHECK(threads.size() == 3);
}

TEST_CASE("a task that becomes due does not wait for a busy thread while another is free") {
  for (int round = 0; round < 20; ++round) {
    Latch started(3), both(3);
    std::atomic<int> ran{0};
    WorkerPool pool(2);
    for (int i = 0; i < 2; ++i) pool.post([&] { started.arrive_and_wait(); });
    started.arrive_and_wait();
    const auto meet = [&] {
      ++ran;
      both.arrive_and_wait();
    };
    pool.post_at(Clock::now() + std::chrono::milliseconds(2), meet);
    pool.post(meet);
    both.arrive_and_wait();
    CHECK(ran == 2);
  }
}

TEST_CASE("stop() waits for the running task, and drops the waiting ones and later ones") {
  Latch started(1);
  bool ended = false, ran = false;
  WorkerPool pool;
  pool.post([&] {
    started.count_down();
    // A stopped pool keeps no task, so this loop ends when stop() has begun.
    for (bool kept = true; kept; std::this_thread::yield()) {
      const auto witness = std::make_shared<int>();
      pool.post([witness, &ran] { ran = true; });
      kept = witness.use_count() > 1;
    }
    ended = true;
  });
  pool.post_at(Clock::now() + std::chrono::hours(1), [&ran] { ran = true; });
  started.wait();
  pool.stop();
  CHECK(ended);
  CHECK(pool.try_post([&ran] { ran = true; }));
  pool.stop();
  CHECK_FALSE(ran);
}

TEST_CASE("the destructor of a task may post, whether the task has run or was dropped") {
  std::atomic<int> destroyed{0};
  Latch followed(1);
  WorkerPool pool;
  const auto task = [&] {
    const std::shared_ptr<void> guard(nullptr, [&](void*) {
      ++destroyed;
      pool.post([&] { followed.count_down(); });
    });
    return WorkerPool::Task([guard] {});
  };
  pool.post(task());
  followed.wait();
  pool.post_at(Clock::now() + std::chrono::hours(1), task());
  pool.stop();
  pool.post(task());
  CHECK(destroyed == 3);
}

TEST_CASE("no task runs after stop(), although other threads go on posting") {
  for (int round = 0; round < 20; ++round) {
    std::atomic<bool> stopped{false}, late{false};
    Latch posting(2);
    WorkerPool pool(3);
    const auto post = [&] {
      posting.count_down();
      for (int i = 0; i < 200; ++i)
        pool.post([&] {
          if (stopped) late = true;
        });
    };
    std::thread first(post), second(post);
    posting.wait();
    pool.stop();
    stopped = true;
    first.join();
    second.join();
    CHECK_FALSE(late);
  }
}

TEST_CASE("the niceness applies to the threads of the pool alone") {
  const int before = getpriority(PRIO_PROCESS, 0);
  std::promise<int> niceness;
  WorkerPool pool(1, 19);
  pool.post([&] { niceness.set_value(getpriority(PRIO_PROCESS, 0)); });
  CHECK(niceness.get_future().get() == (may_set_priority() ? 19 : before));
  CHECK(getpriority(PRIO_PROCESS, 0) == before);
}

}  // namespace worker_pool_test
