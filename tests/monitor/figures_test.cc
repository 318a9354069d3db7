// What monitoring keeps of the past, and how it words figures.
#include <dlfcn.h>
#include <doctest/doctest.h>
#include <fcntl.h>
#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <string>
#include <vector>

#include "pipit/options.h"
#include "protocol/figure_text.h"
#include "server/broker/incidents.h"
#include "server/broker/stats.h"
#include "server/files/process_usage.h"
#include "server/parts/monitor/forecast.h"
#include "server/parts/monitor/recent_events.h"
#include "server/parts/monitor/recent_samples.h"
#include "tests/support/temp_dir.h"

namespace pipit {
namespace {

FiguresPoint point(float clients) {
  FiguresPoint one;
  one.clients = clients;
  return one;
}

TEST_CASE("the history keeps an hour, and knows what it has missed") {
  RecentSamples history;
  CHECK(history.count() == 0);
  history.add(1000, point(1));
  history.add(1003, point(4));
  CHECK(history.first() == 1000);
  CHECK(history.last() == 1003);
  CHECK(history.at(1000).clients == 1);
  CHECK(std::isnan(history.at(1002).clients));
  for (uint64_t i = 1004; i < 2000; ++i) history.add(i, point(static_cast<float>(i)));
  CHECK(history.count() == RecentSamples::kPoints);
  CHECK(history.first() == 2000 - RecentSamples::kPoints);
  CHECK(history.at(history.first()).clients == static_cast<float>(history.first()));
  history.add(5000, point(7));  // after a long sleep
  CHECK(history.count() == 1);
  CHECK(history.first() == 5000);
}

TEST_CASE("a consumer misses messages also while its lag stays at max_age") {
  const auto expires_in_s = [](int64_t lag_before_s, int64_t lag_s) {
    constexpr int64_t kSecond = 1'000'000'000;
    const int64_t ns = pipit::expires_unread_in_ns(3600 * kSecond, lag_before_s * kSecond,
                                                   lag_s * kSecond, 60 * kSecond, kHealthMinuteNs);
    return ns < 0 ? ns : ns / kSecond;
  };
  CHECK(expires_in_s(2970, 3000) == 1200);
  CHECK(expires_in_s(3000, 3000) == -1);
  CHECK(expires_in_s(3599, 3599) == 1);
  CHECK(expires_in_s(3599, 3598) == 2);
  CHECK(expires_in_s(3599, 3500) == -1);  // it catches up
}

TEST_CASE("a consumer has missed messages if it has delivered fewer than its stream has removed") {
  const Backlog backlog{.waiting = 10, .through = 100, .delivered = 50};
  CHECK(has_missed(backlog, 50, 91, true));  // it does not read
  CHECK(has_missed(backlog, 59, 101, false));
  CHECK_FALSE(has_missed(backlog, 60, 101, true));
  CHECK(has_missed(backlog, 70, 121, true));
  CHECK_FALSE(has_missed(backlog, 70, 121, false));  // its filter may have passed over the others
  CHECK_FALSE(has_missed(backlog, 80, 121, true));
  CHECK_FALSE(has_missed(backlog, 0, 121, true));  // it was created again
}

TEST_CASE("figures are worded as people read them") {
  CHECK(count_text(0) == "0");
  CHECK(count_text(999) == "999");
  CHECK(count_text(1000) == "1,000");
  CHECK(count_text(12345678, "message", "messages") == "12,345,678 messages");
  CHECK(count_text(1, "message", "messages") == "1 message");
  CHECK(size_text(1536) == "2 KB");
  CHECK(size_text(uint64_t{3} << 30) == "3.0 GB");
  CHECK(span_text(0) == "1 second");
  CHECK(span_text(3000 * kNsPerSecond) == "50 minutes");
  CHECK(span_text(6 * 86400 * kNsPerSecond) == "6 days");
  CHECK(name_text("billing") == "billing");
  CHECK(name_text("\u202eabc") == "\u2068\u202eabc\u2069");
  CHECK(name_text("a\u2069\u202eb") == "\u2068a\ufffd\u202eb\u2069");
}

TEST_CASE("the peak of what waits for a client stays for a minute at least, and two at most") {
  const int64_t minute = 1000;
  RecentPeak peak;
  peak.note(900, minute);
  peak.note(100, minute);
  peak.note(500, minute + 1);
  CHECK(peak.value(minute + 1) == 900);
  CHECK(peak.value(minute + 2) == 500);
  CHECK(peak.value(minute + 3) == 0);
}

TEST_CASE("the tallies of reactors are added, and the latest example is kept") {
  SubjectTally early, late;
  early.add("a", "A", 1);
  early.add("b", "A", 2);
  late.add(std::string(127, 'c') + "\u00e4", "C", 3);
  late += early;
  early += late;
  CHECK(late.count == 3);
  CHECK(late.subject == std::string(127, 'c') + "\u2026");
  CHECK(early.account == "C");
}

TEST_CASE("the limit of memory is the smallest of the control groups and the machine") {
  const test::TempDir root;
  for (const char* const folder : {"a/b", "memory/c"})
    std::filesystem::create_directories(root.path() / folder);
  root.write("a/memory.max", "2097152\n");
  root.write("a/b/memory.max", "max\n");
  root.write("memory/c/memory.limit_in_bytes", "1048576\n");
  root.write("memory/memory.limit_in_bytes", "9223372036854771712\n");
  const auto machine =
      static_cast<uint64_t>(int64_t{sysconf(_SC_PHYS_PAGES)} * sysconf(_SC_PAGESIZE));
  CHECK(memory_limit_bytes(root.path(), "0::/a/b\n") == 2097152);
  CHECK(memory_limit_bytes(root.path(), "3:cpu:/\n4:memory:/c\n") == 1048576);
  CHECK(memory_limit_bytes(root.path(), "4:memory:/\n") == machine);
  CHECK(memory_limit_bytes(root.path(), "") == machine);
  root.write("a/b/memory.high", "524288\n");
  CHECK(memory_limit_bytes(root.path(), "0::/a/b\n") == 524288);
}

TEST_CASE("open files are counted in steps where the kernel does not tell") {
  const auto counted = [] {
    OpenFileCount count;
    while (!count.step()) {
    }
    return count.files();
  };
  const uint64_t before = counted();
  const int low = open("/dev/null", O_RDONLY | O_CLOEXEC), high = fcntl(low, F_DUPFD_CLOEXEC, 900);
  REQUIRE(high >= 900);
  CHECK(counted() == before + 2);
  close(low);
  close(high);
  CHECK(counted() == before);
}

TEST_CASE("failed logins count for ten minutes, and the busiest addresses are remembered") {
  const int64_t minute = kHealthMinuteNs, start = 1000 * minute;
  Incidents incidents{kHealthMinuteNs};
  for (int i = 0; i < 40; ++i) incidents.login_failed("203.0.113.7", "root", start);
  // Others fail once each, from more addresses than are kept.
  for (int i = 0; i < 200; ++i)
    incidents.login_failed("10.0.0." + std::to_string(i), "joe", start + minute);
  const auto guessers = incidents.guessers();
  CHECK(guessers.size() == Incidents::kAddresses);
  const Incidents::Guesser& worst = guessers.front();
  CHECK(worst.ip == "203.0.113.7");
  CHECK(worst.users == std::vector<std::string>{"root"});
  CHECK(worst.recent(start + 9 * minute, minute) == 40);
  CHECK(worst.recent(start + 10 * minute, minute) == 0);
  CHECK(worst.total == 40);
}

TEST_CASE(
    "history, events, cut clients and failed logins take 64 KB at most, with the longest names") {
  struct Kept {
    RecentSamples history;
    RecentEvents events;
    Incidents incidents{kHealthMinuteNs};
  };
  const std::string longest(5000, 'n');
  const auto fill = [&longest](Kept& kept) {
    ConnectionSnapshot client;
    client.name = client.user = client.account = client.ip = longest;
    for (uint64_t i = 0; i < 400; ++i) {
      kept.history.add(i + 1, point(1));
      kept.events.add(1, RecentEvents::Level::trouble, longest);
      kept.incidents.cut_off(client);
      kept.incidents.login_failed(std::to_string(i / 4) + longest, std::to_string(i) + longest, 1);
    }
  };
  // Of many, so that what the C library keeps for later does not count.
  constexpr size_t kCopies = 16;
  const auto used = []() -> size_t {
    // A sanitizer replaces the heap of the C library, which then reports nothing.
    if (void* const of_sanitizer = dlsym(RTLD_DEFAULT, "__sanitizer_get_current_allocated_bytes"))
      return reinterpret_cast<size_t (*)()>(of_sanitizer)();
    return mallinfo2().uordblks + mallinfo2().hblkhd;
  };
  const size_t before = used();
  std::vector<Kept> all(kCopies);
  for (Kept& each : all) fill(each);
  const size_t taken = (std::max(used(), before) - before) / kCopies;
  CAPTURE(taken);
  CHECK(taken >= sizeof(Kept) + Incidents::kept_bytes());  // the heap was really measured
  CHECK(taken <= 64 * 1024);

  const Kept& kept = all.front();
  CHECK(kept.events.newest_first().size() == RecentEvents::kEvents);
  const auto cut_off = kept.incidents.cut_off_since(0);
  REQUIRE(cut_off.size() == Incidents::kCutOff);
  CHECK(cut_off.back().number == 400);
  CHECK(cut_off.back().name == std::string(64, 'n') + "\u2026");
  CHECK(kept.incidents.cut_off_since(398).size() == 2);
  const auto guessers = kept.incidents.guessers();
  REQUIRE(guessers.size() == Incidents::kAddresses);
  CHECK(guessers.back().users.size() == Incidents::kUsers);
}

}  // namespace
}  // namespace pipit
