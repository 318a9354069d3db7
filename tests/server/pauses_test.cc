#include "server/broker/backpressure/pauses.h"

#include <doctest/doctest.h>

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "server/broker/broker.h"
#include "server/broker/reactor.h"

namespace pipit {
namespace {

// A reactor whose time the test moves, and a reader that notes "p" for each pause and "r" for each resumption.
class PausedReader final : private Pauses::Reader {
 public:
  explicit PausedReader(bool is_internal = false) : pauses(reactor, *this, is_internal) {
    reactor.mailbox().connect({&reactor.mailbox()});
    broker.reactors = {&reactor};
    broker.disk_is_behind = [this] { return disk_is_behind; };
    pass(0);
  }
  ~PausedReader() {
    reactor.close_all(proto::CloseReason::server_shutdown);
    pass(0);
  }
  PausedReader(const PausedReader&) = delete;

  void pass(int64_t time_ns) {
    now_ns += time_ns;
    reactor.turn();
  }
  const DiskWaitFigures& disk_waits() { return reactor.counters().disk_waits.figures(); }

  Broker broker{Options()};
  Reactor reactor{broker, 0, 1, [] {}, [] { return now_ns; }};
  Pauses pauses;
  bool disk_is_behind = false;
  std::string calls;
  std::function<void()> on_next_resume;

 private:
  void on_paused() override { calls += 'p'; }
  void on_resumed() override {
    calls += 'r';
    if (on_next_resume) std::exchange(on_next_resume, nullptr)();
  }

  static inline int64_t now_ns = kNsPerSecond;
};

TEST_CASE("pauses: each reason counts once, and independently of each other one") {
  constexpr int kReasons = static_cast<int>(Pause::leaf_interest) + 1;
  PausedReader reader;
  for (int i = 0; i < kReasons * kReasons; ++i) {
    const auto first = static_cast<Pause>(i / kReasons), second = static_cast<Pause>(i % kReasons);
    reader.calls.clear();
    reader.pauses.resume(first);
    reader.pauses.pause(first);
    reader.pauses.pause(second);
    CHECK(reader.pauses.has_other_than(first, first) == (first != second));
    reader.pauses.resume(first);
    CHECK(reader.pauses.any() == (first != second));
    CHECK(reader.pauses.has(second) == (first != second));
    reader.pauses.resume(second);
    CHECK(reader.calls == "pr");
  }
}

TEST_CASE("pauses: a reader may pause again while it resumes") {
  PausedReader reader;
  reader.on_next_resume = [&] { reader.pauses.pause(Pause::rate); };
  reader.pauses.pause(Pause::login);
  CHECK_FALSE(reader.pauses.may_last_long());
  reader.pauses.resume(Pause::login);
  CHECK(reader.calls == "prp");
  CHECK(reader.pauses.may_last_long());
}

TEST_CASE("pauses: a stall ends by itself, and comes twice for each read") {
  PausedReader reader;
  for (int i = 0; i < 3; ++i) {
    reader.pauses.stall();
    reader.pauses.stall();
    reader.pass(Pauses::kStallNs - 1);
    CHECK(reader.pauses.any() == (i < Pauses::kStalls));
    reader.pass(1);
  }
  CHECK(reader.calls == "prpr");
  reader.pauses.allow_stalls();
  reader.pauses.stall();
  reader.pass(Pauses::kStallNs);
  reader.pauses.never_stall();
  reader.pauses.stall();
  CHECK(reader.calls == "prprpr");
}

TEST_CASE("pauses: a wait for the disk lasts until that has caught up, and is counted") {
  PausedReader reader;
  reader.disk_is_behind = true;
  reader.pauses.stall();
  reader.pauses.wait_for_disk();
  reader.pass(Pauses::kStallNs);
  CHECK(reader.calls == "p");
  CHECK(reader.disk_waits().waiting == 1);
  reader.disk_is_behind = false;
  reader.pass(Pauses::kStallNs);
  CHECK(reader.calls == "pr");
  CHECK(reader.disk_waits().total_ns == 2 * Pauses::kStallNs);
}

TEST_CASE("pauses: a publisher waits for all of its full links") {
  PausedReader reader;
  reader.pauses.wait_for_link();
  reader.pauses.wait_for_link();
  reader.pauses.link_has_room();
  CHECK(reader.calls == "p");
  reader.pauses.link_has_room();
  CHECK(reader.calls == "pr");
}

TEST_CASE("pauses: the server's own endpoints wait neither for the disk nor for links") {
  PausedReader reader(true);
  reader.pauses.wait_for_disk();
  reader.pauses.wait_for_link();
  reader.pauses.link_has_room();
  CHECK(reader.calls.empty());
}

TEST_CASE("pauses: a reader that closes is not resumed, and waits for the disk no more") {
  PausedReader reader;
  reader.pauses.pause(Pause::login);
  reader.pauses.wait_for_disk();
  reader.pauses.close();
  CHECK(reader.disk_waits().waiting == 0);
  reader.pauses.resume(Pause::login);
  reader.pauses.resume(Pause::disk);
  reader.pauses.stall();
  reader.pass(Pauses::kStallNs);
  CHECK(reader.calls == "p");
}

}  // namespace
}  // namespace pipit
