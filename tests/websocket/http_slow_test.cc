// Proves that a reader of server-sent events with keep_newest gets recent messages although its browser buffers many, and
// that other readers are not limited. Time is simulated.
#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "tests/websocket/http_world.h"

namespace http_slow_test {

using namespace pipit;
using test::HttpLine;
using test::HttpWorld;

namespace {

constexpr int64_t kStepMs = 50;
constexpr size_t kSubjects = 4, kPublishedPerStep = 2, kPayload = 1000;
// Events a second.
constexpr int64_t kPublished = 1000 / kStepMs * kPublishedPerStep, kQuick = 100 * kPublished;
constexpr size_t kBuffered = size_t{400} * 1000;

// A publisher, and a tab that takes events from its buffers in chunks, as Chromium does. Each payload begins with its
// time and the number of its subject.
struct Ticker {
  explicit Ticker(const std::string& query = "slow_consumer=keep_newest", Options options = {})
      : world(std::move(options)),
        line(world.connect("GET /sub/p.*?" + query + " HTTP/1.1\r\nHost: h\r\n\r\n")) {
    line->pipe.written().clear();
    line->stop_reading(kBuffered);
  }

  // The figures are those of this run.
  void run(int64_t seconds) {
    greatest_age_ms = published = heard = 0;
    for (const int64_t end_ms = now_ms + 1000 * seconds; now_ms < end_ms;) {
      now_ms += kStepMs;
      if (!slow_network && line->unsent() == kBuffered) line->window_full_ns += kStepMs * kNsPerMs;
      world.pass(kStepMs * kNsPerMs);
      for (size_t i = 0; i < kPublishedPerStep; ++i) publish();
      read();
      greatest_age_ms = std::max(greatest_age_ms, now_ms - std::ranges::min(shown_ms));
    }
    REQUIRE_FALSE(line->pipe.closed());
  }
  void be_slow_then_quick() {
    chunk = kBuffered / 40;
    read_per_second = kPublished / 4;
    run(45);
    read_per_second = kQuick;
    run(1);
  }
  void publish() {
    const std::string subject = std::to_string(next_subject++ % kSubjects);
    std::string payload = std::to_string(now_ms) + " " + subject;
    payload.resize(kPayload, ' ');
    world.send(*market, "POST /pub/p." + subject + " HTTP/1.1\r\nHost: h\r\nContent-Length: " +
                            std::to_string(kPayload) + "\r\n\r\n" + payload);
    ++published;
  }
  void read() {
    constexpr std::string_view kData = R"("data":")";
    for (credit += read_per_second * kStepMs; credit >= 1000;) {
      const std::string& text = line->pipe.written();
      const size_t data = text.find(kData, processed), end = text.find("\n\n", data);
      if (end == std::string::npos) break;
      while (taken < end) {
        const size_t bytes = std::min(chunk, line->unsent());
        taken += bytes;
        line->take(bytes);
      }
      const size_t blank = text.find(' ', data);
      shown_ms.at(static_cast<size_t>(text[blank + 1] - '0')) =
          std::stoll(text.substr(data + kData.size(), 20));
      processed = end;
      credit -= 1000;
      ++heard;
    }
    credit %= 1000;
  }

  HttpWorld world;
  std::shared_ptr<HttpLine> line, market = world.connect("");
  int64_t read_per_second = kQuick;
  size_t chunk = kBuffered / 4;
  bool slow_network = false;

  int64_t now_ms = 0, credit = 0;  // in thousandths of an event
  size_t next_subject = 0, taken = 0, processed = 0;
  std::array<int64_t, kSubjects> shown_ms{};  // the time of the value that the tab shows
  int64_t greatest_age_ms = 0, published = 0, heard = 0;
};

}  // namespace

TEST_CASE("a tab that stays slow shows recent values once it has read its buffers") {
  Ticker ticker;
  ticker.run(2);
  SUBCASE("it reads a quarter") { ticker.read_per_second = kPublished / 4; }
  SUBCASE("it reads three quarters") { ticker.read_per_second = kPublished * 3 / 4; }
  ticker.run(90);
  CHECK(ticker.greatest_age_ms > 10'000);
  ticker.run(70);
  ticker.run(30);
  CHECK(ticker.greatest_age_ms < 1500);
  CHECK(ticker.heard > 30 * ticker.read_per_second * 4 / 10);
}

TEST_CASE("a tab that is no longer slow gets every message again") {
  Ticker ticker;
  ticker.be_slow_then_quick();
  ticker.run(2);
  CHECK(ticker.heard < ticker.published / 4);
  ticker.run(400);
  ticker.run(5);
  CHECK(ticker.heard == ticker.published);
}

TEST_CASE("the limit of a slow tab does not delay subjects with drop_oldest") {
  Options options;
  options.slow_consumer = {{"p.0", SlowConsumer::drop_oldest}, {">", SlowConsumer::keep_newest}};
  Ticker ticker("", options);
  ticker.be_slow_then_quick();
  ticker.run(5);
  ticker.run(4);
  const auto all_of_one_subject = ticker.published / static_cast<int64_t>(kSubjects);
  CHECK(ticker.now_ms - ticker.shown_ms[0] <= kStepMs);
  CHECK(ticker.heard > all_of_one_subject);
  CHECK(ticker.heard < 2 * all_of_one_subject);
}

TEST_CASE("an event stream is not limited after pauses, a slow network or with drop_oldest") {
  const auto gets_all_at_once = [](Ticker& ticker) {
    ticker.read_per_second = kQuick;
    ticker.run(1);
    ticker.run(2);
    return ticker.heard == ticker.published;
  };
  SUBCASE("three pauses") {
    Ticker ticker;
    for (int pause = 0; pause < 3; ++pause) {
      ticker.read_per_second = 0;
      ticker.run(15);
      CHECK(gets_all_at_once(ticker));
    }
  }
  SUBCASE("a slow network") {
    Ticker ticker;
    ticker.slow_network = true;
    ticker.read_per_second = kPublished / 4;
    ticker.run(60);
    CHECK(gets_all_at_once(ticker));
  }
  SUBCASE("drop_oldest") {
    Ticker ticker("slow_consumer=drop_oldest");
    ticker.read_per_second = kPublished / 4;
    ticker.run(60);
    CHECK(gets_all_at_once(ticker));
  }
}

}  // namespace http_slow_test
