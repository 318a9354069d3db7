// Proves which stalls make ReaderPace limit a reader, to what, and for how long.
#include "server/nats/reader_pace.h"

#include <doctest/doctest.h>

#include <cstddef>
#include <cstdint>

#include "pipit/listener.h"

namespace reader_pace_test {

using namespace pipit;

namespace {

constexpr size_t kMegabyte = size_t{1000} * 1000;

struct Reader {
  // The stream takes `bytes`, and has room again after `gap_ms`. Its window was full for `full_ms` of them.
  bool stall(size_t bytes, int64_t gap_ms, int64_t full_ms) {
    pace.wrote(bytes);
    now_ns += gap_ms * kNsPerMs;
    totals.window_full_ns += full_ms * kNsPerMs;
    if (replaces) ++totals.replaced;
    return pace.resumed(totals, now_ns);
  }
  // Reads 100 KB a second until it is limited. The limit is lower for 80 s, and then lasts for 600 s.
  void be_slow() {
    for (int i = 0; i < 4; ++i) stall(kMegabyte, 10'000, 8000);
    REQUIRE(pace.is_limited(now_ns));
    REQUIRE(pace.speed() == 100'000);
  }
  // Returns the bytes per second that the limit allows.
  int64_t send_for(int seconds) {
    REQUIRE(pace.is_limited(now_ns + seconds * kNsPerSecond));
    int64_t bytes = 0;
    for (int turn = 0; turn < 10 * seconds; ++turn, now_ns += 100 * kNsPerMs)
      for (; pace.allows(now_ns); bytes += 500) pace.charge(500, now_ns);
    return bytes / seconds;
  }
  int64_t seconds_left() const { return (pace.limited_until_ns() - now_ns) / kNsPerSecond; }

  ReaderPace pace;
  ReaderPace::Totals totals;
  int64_t now_ns = kNsPerSecond;
  bool replaces = true;
};

}  // namespace

TEST_CASE_FIXTURE(Reader, "the lower of two samples is the speed of a slow reader") {
  CHECK_FALSE(stall(9 * kMegabyte, 30'000, 15'000));
  CHECK_FALSE(stall(kMegabyte, 10'000, 8000));
  // A burst fills the socket for a moment. That does not end a sample.
  CHECK_FALSE(stall(kMegabyte, 6000, 0));
  CHECK_FALSE(stall(0, 4000, 4000));
  // The kernel enlarges its buffer.
  CHECK(stall(20 * kMegabyte, 10'000, 4000));
  CHECK(pace.speed() == 100'000);
  CHECK(send_for(80) == doctest::Approx(25'000).epsilon(0.01));
  CHECK(send_for(80) == doctest::Approx(50'000).epsilon(0.01));
}

TEST_CASE_FIXTURE(Reader,
                  "a reader that is only a little too slow is limited later, and for longer") {
  int stalls = 1;
  while (stalls < 1000 && !stall(kMegabyte, 4000, 160)) ++stalls;
  CHECK(stalls == doctest::Approx(124).epsilon(0.02));
  CHECK(pace.speed() == 250'000);
  CHECK(seconds_left() > 1800);
}

TEST_CASE_FIXTURE(Reader, "a reader that stalls in spite of its limit is measured without it") {
  be_slow();
  for (int i = 0; i < 7; ++i) CHECK_FALSE(stall(kMegabyte / 5, 10'000, 8000));
  stall(kMegabyte, 300'000, 8000);
  CHECK(pace.is_limited(now_ns));
  stall(kMegabyte / 5, 10'000, 8000);
  CHECK_FALSE(pace.is_limited(now_ns));
  for (int i = 0; i < 3; ++i) stall(kMegabyte / 2, 10'000, 8000);
  CHECK(pace.speed() == 50'000);
  CHECK(seconds_left() == 680);
}

TEST_CASE_FIXTURE(Reader, "a limited reader saves the allowance of one second") {
  be_slow();
  now_ns += 300 * kNsPerSecond;
  CHECK(send_for(1) == doctest::Approx(95'000).epsilon(0.02));
}

TEST_CASE_FIXTURE(Reader, "a large message delays the next ones for at most five seconds") {
  be_slow();
  pace.charge(kMegabyte, now_ns);
  CHECK_FALSE(pace.allows(now_ns + 4 * kNsPerSecond));
  CHECK(pace.allows(now_ns + 5 * kNsPerSecond));
}

TEST_CASE_FIXTURE(Reader, "stalls do not limit a reader that mostly keeps up") {
  const auto is_limited_by = [this](size_t bytes, int64_t gap_ms, int64_t full_ms) {
    bool limited = false;
    for (int i = 0; i < 200; ++i) limited |= stall(bytes, gap_ms, full_ms);
    return limited;
  };
  SUBCASE("it takes much between pauses") {
    CHECK_FALSE(is_limited_by(10 * kMegabyte, 30'000, 5000));
  }
  SUBCASE("it loses nothing") {
    replaces = false;
    CHECK_FALSE(is_limited_by(kMegabyte, 10'000, 8000));
  }
  SUBCASE("its pauses are rare") { CHECK_FALSE(is_limited_by(kMegabyte, 600'000, 30'000)); }
  SUBCASE("it reads its buffers in a second") {
    CHECK_FALSE(is_limited_by(5 * kMegabyte, 500, 300));
  }
}

TEST_CASE_FIXTURE(Reader, "a limit lasts longer if the reader was still slow after the last one") {
  for (const int backoff : {1, 4, 16, 16}) {
    be_slow();
    CHECK(seconds_left() == 80 + backoff * 600);
    now_ns = pace.limited_until_ns();
    CHECK_FALSE(pace.is_limited(now_ns));
  }
  now_ns += 3600 * kNsPerSecond;
  be_slow();
  CHECK(seconds_left() == 680);
}

}  // namespace reader_pace_test
