// Proves which stalls make ReaderPace limit a reader, to what, and for how long.
#include "server/connection/reader_pace.h"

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
    ++totals.replaced;
    return pace.resumed(totals, now_ns);
  }
  // Reads 100 KB a second.
  void be_slow() {
    for (int i = 0; i < 3; ++i) stall(kMegabyte, 10'000, 8000);
    REQUIRE(pace.speed() == 100'000);
  }
  // Returns the bytes per second that the limit allows.
  int64_t send_for(int seconds) {
    int64_t bytes = 0;
    for (int turn = 0; turn < 10 * seconds; ++turn, now_ns += 100 * kNsPerMs)
      for (; pace.allows(now_ns); bytes += 500) pace.charge(500, now_ns);
    return bytes / seconds;
  }
  int minutes_until_lifted(int64_t wait_ms) {
    int turns = 0;
    for (; !pace.waited(wait_ms * kNsPerMs, now_ns); ++turns) now_ns += 100 * kNsPerMs;
    CHECK_FALSE(pace.is_limited());
    return (turns + 300) / 600;
  }

  ReaderPace pace;
  ReaderPace::Totals totals;
  int64_t now_ns = kNsPerSecond;
};

}  // namespace

TEST_CASE_FIXTURE(Reader, "the lower of two samples is the speed of a slow reader") {
  CHECK_FALSE(stall(9 * kMegabyte, 30'000, 15'000));
  CHECK_FALSE(stall(3 * kMegabyte, 10'000, 4000));
  // A burst fills the socket for a moment. That does not end a sample.
  CHECK_FALSE(stall(kMegabyte, 6000, 0));
  CHECK(stall(0, 4000, 4000));
  CHECK(pace.speed() == 100'000);
  CHECK(send_for(60) == doctest::Approx(25'000).epsilon(0.01));
  CHECK(send_for(60) == doctest::Approx(50'000).epsilon(0.01));
}

TEST_CASE_FIXTURE(Reader, "a reader that becomes slower still gets a lower limit") {
  be_slow();
  stall(kMegabyte / 5, 10'000, 5000);
  stall(kMegabyte / 5, 10'000, 5000);
  CHECK(pace.speed() == 20'000);
}

TEST_CASE_FIXTURE(Reader, "a limited reader saves the allowance of one second") {
  be_slow();
  now_ns += 3600 * kNsPerSecond;
  CHECK(send_for(1) == doctest::Approx(95'000).epsilon(0.02));
}

TEST_CASE_FIXTURE(Reader, "stalls do not limit a reader that gets recent messages") {
  const auto is_limited_by = [this](size_t bytes, int64_t gap_ms, int64_t full_ms) {
    for (int i = 0; i < 100; ++i) stall(bytes, gap_ms, full_ms);
    return pace.is_limited();
  };
  SUBCASE("it keeps up between its pauses") {
    CHECK_FALSE(is_limited_by(10 * kMegabyte, 30'000, 5000));
  }
  SUBCASE("its pauses are rare") { CHECK_FALSE(is_limited_by(kMegabyte, 600'000, 5000)); }
  SUBCASE("it reads its buffers within a second") {
    CHECK_FALSE(is_limited_by(5 * kMegabyte, 500, 300));
  }
}

TEST_CASE_FIXTURE(Reader, "a limit is lifted sooner if messages wait for longer") {
  be_slow();
  SUBCASE("not before the buffers are empty") { CHECK(minutes_until_lifted(600'000) == 1); }
  SUBCASE("5 s") { CHECK(minutes_until_lifted(5000) == 6); }
  SUBCASE("0.5 s") { CHECK(minutes_until_lifted(500) == 54); }
  SUBCASE("hardly") { CHECK(minutes_until_lifted(1) == 268); }
}

TEST_CASE_FIXTURE(Reader, "a limit lasts longer if the reader was still slow after the last one") {
  for (const int minutes : {6, 22, 86, 86}) {
    now_ns += 20 * kNsPerSecond;
    be_slow();
    CHECK(minutes_until_lifted(5000) == minutes);
  }
  now_ns += 3600 * kNsPerSecond;
  be_slow();
  CHECK(minutes_until_lifted(5000) == 6);
}

}  // namespace reader_pace_test
