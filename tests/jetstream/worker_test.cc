// Proves that a request of the API which takes long lets others be answered in between, and that the page
// of subjects which it gathers meanwhile is sorted all the same.
#include "jetstream/api/worker.h"

#include <doctest/doctest.h>

#include <chrono>
#include <future>
#include <string>

#include "jetstream/api/subject_page.h"

namespace worker_test {
namespace {

using namespace pipit::js;

TEST_CASE("requests that come while another takes long are executed in between") {
  WorkerPool pool(1, [](const std::string&) {});
  std::string told;
  std::promise<void> done;
  Worker* behind = nullptr;
  Worker worker(10, [&](const ApiRequest& request) {
    told += request.subject;
    if (request.subject == "long") {
      behind->push({"short", {}, {}, {}});
      behind->push({"also long", {}, {}, {}});
      behind->push({"last", {}, {}, {}});
      behind->let_others();
      told += ".";
      done.set_value();
    }
    if (request.subject == "also long") behind->let_others();
  });
  behind = &worker;
  worker.push({"long", {}, {}, {}});
  worker.start(pool);
  REQUIRE(done.get_future().wait_for(std::chrono::seconds(30)) == std::future_status::ready);
  worker.stop();
  CHECK(told == "longshortalso longlast.");
}

TEST_CASE("all requests that wait are executed before a worker has finished") {
  int executed = 0;
  WorkerPool pool(1, [](const std::string&) {});
  Worker worker(10, [&](const ApiRequest&) { ++executed; });
  worker.push({"one", {}, {}, {}});
  worker.finish();  // no thread runs yet
  CHECK(executed == 0);
  worker.start(pool);
  worker.push({"two", {}, {}, {}});
  worker.push([&] { worker.push({"three", {}, {}, {}}); });
  worker.finish();
  CHECK(executed == 3);
  worker.stop();
  worker.finish();
}

TEST_CASE("a request that is answered in place of the worker keeps its place in the order") {
  std::string told;
  WorkerPool pool(1, [](const std::string&) {});
  Worker worker(10, [&](const ApiRequest& request) { told += request.subject; });
  CHECK(!worker.claim());  // no thread runs yet
  worker.start(pool);
  REQUIRE(worker.claim());
  CHECK(!worker.claim());
  worker.push({"b", {}, {}, {}});
  worker.release(ApiRequest{"a", {}, {}, {}});
  worker.finish();
  CHECK(told == "ab");
  REQUIRE(worker.claim());
  auto finished = std::async(std::launch::async, [&] { worker.finish(); });
  told += "c";
  worker.release(std::nullopt);
  finished.get();
  CHECK(told == "abc");
  worker.stop();
  CHECK(!worker.claim());
}

TEST_CASE("a page of many subjects is in order, and gathered in pieces") {
  int pauses = 0;
  SubjectPage all([&] { ++pauses; }, SIZE_MAX);
  constexpr uint64_t kSubjects = 50'000;
  for (uint64_t i = 0; i < kSubjects; ++i) {
    const uint64_t mixed = i * 7'919 % kSubjects;
    all.add(std::to_string(100'000 + mixed), mixed);
  }
  CHECK(all.total() == kSubjects);
  const auto page = all.take(30'000, 30'003);
  REQUIRE(page.size() == 3);
  for (uint64_t i = 0; i < 3; ++i)
    CHECK(page[i] == SubjectPage::Subject(std::to_string(130'000 + i), 30'000 + i));
  CHECK(pauses >= 9);
  CHECK(SubjectPage([] {}, SIZE_MAX).take(0, 10).empty());
}

}  // namespace
}  // namespace worker_test
