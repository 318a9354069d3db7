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

TEST_CASE("only unrelated requests of other connections pass one that changes a stream") {
  WorkerPool pool(1, [](const std::string&) {});
  std::string told;
  Worker* self = nullptr;
  Worker worker(10, [&](const ApiRequest& request) {
    if (request.body == "p") self->let_unrelated("S", request.from);
    if (request.body == "e") self->let_others();
    told += request.body;
  });
  self = &worker;
  const auto push = [&](const std::string& endpoint, const char* body, uint64_t from) {
    worker.push({"$JS.API." + endpoint, {}, {}, body, nullptr, false, from});
  };
  push("STREAM.PURGE.S", "p", 1);
  push("STREAM.INFO.T", "a", 1);
  push("CONSUMER.INFO.S.c", "b", 2);
  push("STREAM.INFO.T", "c", 2);
  push("STREAM.LIST", "d", 3);
  push("STREAM.INFO.ST", "e", 4);
  push("CONSUMER.CREATE.T", "f", 4);
  worker.start(pool);
  worker.finish();
  CHECK(told == "efpabcd");
}

TEST_CASE("a task can follow the requests that wait, and still precedes all later work") {
  WorkerPool pool(1, [](const std::string&) {});
  std::string order;
  Worker* self = nullptr;
  Worker worker(10, [&](const ApiRequest& request) {
    order += request.subject;
    if (request.subject != "a") return;
    self->push({"c", {}, {}, {}});
    self->let_others();
  });
  self = &worker;
  worker.push({"a", {}, {}, {}});
  worker.push({"b", {}, {}, {}});
  worker.push([&] {
    worker.run_waiting_requests();
    order += "1";
  });
  worker.push([&] { order += "2"; });
  worker.start(pool);
  worker.finish();
  CHECK(order == "ab12c");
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

TEST_CASE("a page of many subjects is in order, gathered in pieces, and shorter with less memory") {
  static constexpr uint64_t kSubjects = 20'000;
  int pauses = 0;
  const auto page_of = [&pauses](uint64_t offset, uint64_t count, uint64_t max_bytes) {
    const auto list = [](const SubjectPage::Visit& visit) -> pipit::Result<void> {
      for (uint64_t i = 0; i < kSubjects; ++i) {
        const uint64_t mixed = i * 7'919 % kSubjects;
        visit(std::to_string(100'000 + mixed), mixed);
      }
      return {};
    };
    SubjectPage page = find_subject_page(list, offset, count, max_bytes, [&] { ++pauses; }).value();
    CHECK(page.total == kSubjects);
    for (const SubjectPage::Subject& subject : page.subjects) {
      REQUIRE(subject == SubjectPage::Subject(std::to_string(100'000 + offset), offset));
      ++offset;
    }
    return page;
  };
  CHECK(page_of(12'000, 3, UINT64_MAX).subjects.size() == 3);
  CHECK(pauses >= 3);
  CHECK(page_of(kSubjects + 1, 10, UINT64_MAX).subjects.empty());
  const SubjectPage cut = page_of(7'000, 10'000, 300'000);
  CHECK((cut.is_short && cut.subjects.size() > 2'000 && cut.subjects.size() < 6'000));
  const SubjectPage last = page_of(19'000, 10'000, 1'000'000);
  CHECK((!last.is_short && last.subjects.size() == 1'000));
  CHECK(page_of(2, 10, 0).subjects.size() == 1);
}

}  // namespace
}  // namespace worker_test
