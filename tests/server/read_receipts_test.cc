// Proves that a client with keep_newest gets recent messages although its socket takes every write, as that of a browser
// or a proxy does, and that clients that are far away or do not answer a PING lose nothing. Time is simulated.
#include "server/broker/backpressure/read_receipts.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>

#include "tests/server/small_broker.h"

namespace read_receipts_test {

using namespace pipit;
using test::SmallBroker;

namespace {

constexpr int64_t kStepMs = 10;
constexpr size_t kSubjects = 200, kPublishedPerStep = 40;

Options keeping_newest() {
  Options options;
  options.slow_consumer = {{"price.*", SlowConsumer::keep_newest}};
  return options;
}

// A publisher, and a reader behind a buffer without limit. Each payload begins with its time.
struct Ticker {
  void run(int64_t span_ms) {
    for (const int64_t end_ms = now_ms + span_ms; now_ms < end_ms;) {
      now_ms += kStepMs;
      SmallBroker::now_ns() += kStepMs * kNsPerMs;
      if (publishes) publish();
      world.settle();
      receive();
      read();
    }
  }
  void publish() {
    std::string payload = std::to_string(now_ms), text;
    payload.resize(100, ' ');
    for (size_t i = 0; i < kPublishedPerStep; ++i)
      text.append("PUB price.")
          .append(std::to_string(published++ % kSubjects))
          .append(" 100\r\n")
          .append(payload)
          .append("\r\n");
    market->feed(text);
  }
  void receive() {
    const std::string text = test::take(reader);
    for (size_t at = 0; at < text.size();) {
      const size_t end = text.find("\r\n", at);
      if (text.compare(at, 4, "MSG ") != 0)
        lines.emplace_back(now_ms + round_trip_ms, text.substr(at, end - at));
      at = end + 2;
    }
  }
  void read() {
    for (size_t left = read_per_step; left > 0 && !lines.empty() && lines[0].first <= now_ms;) {
      const std::string line = std::move(lines[0].second);
      lines.pop_front();
      if (line == "PING") {
        ++pings;
        if (answers) reader->feed("PONG\r\n");
      } else if (line == "PONG") {
        heard_before_pong = heard;
      } else {
        greatest_age_ms = std::max<int64_t>(greatest_age_ms, now_ms - std::stoll(line));
        ++heard;
        --left;
      }
    }
  }

  SmallBroker world{1, keeping_newest()};
  SmallBroker::Pipe reader = world.client(0, "SUB price.* 1\r\n"), market = world.client(0);
  std::deque<std::pair<int64_t, std::string>> lines;  // with the time of their arrival
  int64_t now_ms = 0, round_trip_ms = 0, greatest_age_ms = 0;
  size_t read_per_step = SIZE_MAX, published = 0, heard = 0, pings = 0, heard_before_pong = 0;
  bool answers = true, publishes = true;
};

}  // namespace

TEST_CASE("a reader that stays slow gets recent messages, however much its buffers hold") {
  Ticker ticker;
  SUBCASE("slow from the start") {}
  SUBCASE("quick at first") { ticker.run(500); }
  SUBCASE("far away") { ticker.round_trip_ms = 200; }
  ticker.read_per_step = kPublishedPerStep / 4;
  ticker.run(4000);
  ticker.greatest_age_ms = 0;
  ticker.run(2000);
  CHECK(ticker.greatest_age_ms < 1000 + 10 * ticker.round_trip_ms);

  // Once it is a little quicker than the publisher, it gets every message.
  ticker.read_per_step = kPublishedPerStep * 3 / 2;
  ticker.run(3000);
  const size_t missed = ticker.published - ticker.heard;
  ticker.run(1000);
  CHECK(ticker.published - ticker.heard == missed);
}

TEST_CASE("a reader that keeps up gets every message, and at most ten PINGs a second") {
  Ticker ticker;
  SUBCASE("near") {}
  SUBCASE("far away") { ticker.round_trip_ms = 700; }
  SUBCASE("without answering") { ticker.answers = false; }
  SUBCASE("after a short pause") {
    ticker.run(500);
    ticker.read_per_step = 0;
    ticker.run(90);
    ticker.read_per_step = SIZE_MAX;
  }
  ticker.run(2000);
  ticker.publishes = false;
  ticker.run(ticker.round_trip_ms);
  CHECK(ticker.heard == ticker.published);
  CHECK(ticker.pings >= 1);
  CHECK(ticker.pings <= static_cast<size_t>(ticker.now_ms / 100) + 1);
}

TEST_CASE("a reader that keeps up gets every message again after its network has become slower") {
  for (const auto& [before_ms, after_ms] : {std::pair{20, 150}, {100, 450}, {0, 800}}) {
    Ticker ticker;
    ticker.round_trip_ms = before_ms;
    ticker.run(500);
    ticker.round_trip_ms = after_ms;
    CAPTURE(ticker.round_trip_ms);
    ticker.run(int64_t{8} * after_ms);
    const size_t missed = ticker.published - ticker.heard;
    ticker.run(2000);
    CHECK(ticker.published - ticker.heard == missed);
  }
}

TEST_CASE("messages that wait for a PONG are sent without it") {
  Ticker ticker;
  ticker.run(500);
  ticker.answers = false;
  ticker.run(1000);
  ticker.publishes = false;
  const size_t heard = ticker.heard;
  REQUIRE(heard < ticker.published);
  SUBCASE("after ten seconds") {
    ticker.run(ReadReceipts::kLongestWaitNs / kNsPerMs);
    CHECK(ticker.heard == heard + kSubjects);
  }
  SUBCASE("before the answer to the client's own PING") {
    ticker.reader->feed("PING\r\n");
    ticker.run(kStepMs);
    CHECK(ticker.heard_before_pong == heard + kSubjects);
  }
}

}  // namespace read_receipts_test
