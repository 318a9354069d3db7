// OrderedReader takes every message of a stream, wherever a line loses answers or a purge moves the consumer as on nats-server 2.9.
#include "server/client/js_api/ordered_reader.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/server/small_broker.h"

namespace ordered_reader_test {

using namespace pipit;
using pipit::test::SmallBroker;
using Sequences = std::vector<uint64_t>;

// A stream with one consumer at a time.
class FakeHub final : public InternalEndpoint {
 public:
  using InternalEndpoint::InternalEndpoint;
  void listen() { (void)subscribe("hub.>", {}, "1"); }
  Delivered deliver(const router::SubRef&, const proto::Message& message, const net::SlabRef&,
                    uint64_t) override {
    requests_.push_back(
        {std::string(message.subject), std::string(message.reply), std::string(message.body())});
    return Delivered::yes;
  }

  // Answers the oldest request. False: there is none.
  bool serve() {
    if (requests_.empty()) return false;
    const Request request = requests_.front();
    requests_.pop_front();
    if (request.subject.starts_with("hub.CONSUMER.CREATE")) {
      ++created;
      position = request.number("opt_start_seq");
      deliveries_ = 0;
      pending_ = std::distance(stored.lower_bound(position), stored.end());
      send({.subject = request.reply,
            .bytes = "{\"num_pending\":" + std::to_string(pending_) + "}"});
    } else if (request.subject.starts_with("hub.CONSUMER.DELETE")) {
      ++deleted;
    } else {
      serve_pull(request);
    }
    return true;
  }
  void append() {
    stored.insert(++last_seq);
    ++pending_;
  }

  std::set<uint64_t> stored = {2, 3, 5, 6, 7, 10, 11, 12};
  uint64_t last_seq = 12, position = 0;
  int created = 0, deleted = 0;
  std::string refusal;  // the status for all pulls
  // Called with the number of each answer, from 0. False: the answer is lost.
  std::function<bool(int)> on_answer = [](int) { return true; };

 private:
  struct Request {
    std::string subject, reply, body;
    uint64_t number(const std::string& key) const {
      const size_t at = body.find(key);
      return at == body.npos ? 0 : std::stoull(body.substr(at + key.size() + 2));
    }
  };

  void serve_pull(const Request& request) {
    if (!refusal.empty())
      return send({.subject = request.reply, .headers = "NATS/1.0 " + refusal + "\r\n\r\n"});
    for (uint64_t left = request.number("batch"); left > 0; --left) {
      const auto next = stored.lower_bound(position);
      if (next == stored.end())
        return send({.subject = request.reply, .headers = "NATS/1.0 408\r\n\r\n"});
      position = *next + 1;
      const std::string ack = "$JS.ACK.S.c.1." + std::to_string(*next) + "." +
                              std::to_string(++deliveries_) + ".1." + std::to_string(--pending_);
      send({.subject = request.reply, .reply = ack});
    }
  }
  void send(const Outgoing& answer) {
    if (!on_answer(answers_++)) return;
    const Composed made = compose(answer, area_, false);
    reactor_.delivery().publish(*this, made.message, made.own ? made.own : area_.slab());
  }
  void on_close() override { finish(); }

  std::deque<Request> requests_;
  int64_t deliveries_ = 0, pending_ = 0;
  int answers_ = 0;
  ComposeArea area_;
};

struct Rig {
  explicit Rig(int max_rereads = 0) {
    Reactor& home = small[0];
    home.awake();
    auto made = std::make_unique<FakeHub>(home, home.take_slot(), small.broker.next_cid++);
    hub = made.get();
    home.add(std::move(made));
    hub->listen();
    reader = std::make_shared<OrderedReader>(
        JsApiClient::open(home, small.broker.accounts.global(), {"_INBOX.", kNsPerSecond}, [] {}),
        StreamRead{.stream = "S", .api_prefix = "hub.", .wait_ns = 1, .max_rereads = max_rereads},
        [this](const JsApiClient::Answer& message) {
          taken.push_back(message.place().stream_seq);
        });
    settle();
  }
  void settle() {
    for (bool is_busy = true; is_busy; is_busy = hub->serve()) {
      small.settle();
      small[0].awake();
    }
  }
  Result<void> read() {
    std::optional<Result<void>> ended;
    reader->read(3, hub->last_seq, [&](const Result<void>& result) { ended = result; });
    settle();
    SmallBroker::now_ns() += 2 * kNsPerSecond;
    settle();
    REQUIRE(ended.has_value());
    return ended.value_or(Result<void>());
  }
  void read_to_end() {
    for (int reads = 0; !read().ok() || !reader->is_at_end(); ++reads) REQUIRE(reads < 50);
    CHECK(hub->created == hub->deleted + 1);
  }
  Sequences stored() const { return {hub->stored.begin(), hub->stored.end()}; }

  SmallBroker small{1};
  FakeHub* hub = nullptr;
  std::shared_ptr<OrderedReader> reader;
  Sequences taken;
};

constexpr int kAnswers = 9;  // of an undisturbed reading

TEST_CASE("ordered reader: deleted messages need no further consumer") {
  Rig rig(3);
  rig.hub->last_seq = 14;
  rig.read_to_end();
  rig.read_to_end();
  CHECK(rig.taken == rig.stored());
  CHECK(rig.hub->created == 1);
}

TEST_CASE("ordered reader: a cut at any point loses and repeats nothing") {
  for (int first = 0; first <= kAnswers + 1; ++first)
    for (const int count : {1, 2, 5}) {
      CAPTURE(first);
      CAPTURE(count);
      Rig rig;
      rig.hub->on_answer = [&](int number) { return number < first || number >= first + count; };
      rig.read_to_end();
      rig.hub->append();
      rig.read_to_end();
      CHECK(rig.taken == rig.stored());
    }
}

TEST_CASE("ordered reader: a move to the end at any point loses and repeats nothing") {
  for (int at = 0; at < kAnswers - 1; ++at)
    for (const bool appends : {false, true}) {
      CAPTURE(at);
      Rig rig;
      rig.hub->on_answer = [&](int number) {
        if (number == at) rig.hub->position = rig.hub->last_seq + 1;
        if (number == at && appends) rig.hub->append();
        return true;
      };
      rig.read_to_end();
      CHECK(rig.taken == rig.stored());
    }
}

TEST_CASE("ordered reader: it returns to what a move within the stream has skipped") {
  for (int at = 0; at < kAnswers; ++at) {
    CAPTURE(at);
    Rig rig(1);
    rig.hub->on_answer = [&](int number) {
      if (number == at) rig.hub->position = std::max<uint64_t>(rig.hub->position, 11);
      return true;
    };
    rig.read_to_end();
    CHECK(std::set<uint64_t>(rig.taken.begin(), rig.taken.end()) == rig.hub->stored);
  }
}

TEST_CASE("ordered reader: it ends although each consumer skips") {
  Rig rig(2);
  rig.hub->on_answer = [&](int) {
    if (rig.hub->position == 6) rig.hub->position = 11;
    return true;
  };
  rig.read_to_end();
  CHECK(std::ranges::count(rig.taken, 12U) == 3);
}

TEST_CASE("ordered reader: it ends although the last message is replaced before each delivery") {
  Rig rig;
  rig.hub->on_answer = [&](int) {
    rig.hub->stored.erase(rig.hub->last_seq);
    rig.hub->stored.insert(++rig.hub->last_seq);
    return true;
  };
  for (int reads = 0; rig.taken.empty() || rig.taken.back() < 12; ++reads) {
    REQUIRE(reads < 10);
    REQUIRE(rig.read().ok());
  }
  rig.taken.resize(7);
  CHECK(rig.taken == Sequences{2, 3, 5, 6, 7, 10, 11});
}

TEST_CASE("ordered reader: a refused pull has a code, and reading can go on") {
  Rig rig;
  REQUIRE(rig.read().ok());
  rig.hub->refusal = "409 Server Shutdown";
  CHECK(rig.read().error().code == Errc::closed);
  rig.hub->refusal = "503";
  CHECK(rig.read().error().code == Errc::no_responders);
  rig.hub->refusal.clear();
  rig.read_to_end();
  CHECK(rig.taken == rig.stored());
}

TEST_CASE("ordered reader: a dropped reader calls nothing") {
  Rig rig;
  SUBCASE("while its consumer is made") {}
  SUBCASE("during a pull") { REQUIRE(rig.read().ok()); }
  rig.taken.clear();
  bool is_done = false;
  rig.reader->read(3, rig.hub->last_seq, [&](const Result<void>&) { is_done = true; });
  rig.reader = nullptr;
  rig.settle();
  CHECK((rig.taken.empty() && !is_done));
}

}  // namespace ordered_reader_test
