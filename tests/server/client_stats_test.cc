#include "server/broker/client_stats.h"

#include <doctest/doctest.h>

#include <cstdint>

namespace pipit {

TEST_CASE("client stats: a message counts for the client and for its present account") {
  Traffic first, second;
  ClientStats stats(first, 0);
  stats.count_in(10);
  stats.count_out(3);
  stats.set_account(second);
  stats.count_out(4);
  CHECK(stats.traffic().in_msgs == 1);
  CHECK(stats.traffic().out_msgs == 2);
  CHECK(stats.traffic().out_bytes == 7);
  CHECK(first.in_bytes == 10);
  CHECK(first.out_bytes == 3);
  CHECK(second.in_msgs == 0);
  CHECK(second.out_bytes == 4);
}

TEST_CASE("client stats: drops are recent for a minute, and their number stays") {
  constexpr int64_t kMinute = 60;
  Traffic account;
  ClientStats stats(account, 0);
  CHECK(!stats.has_dropped_lately(1, kMinute));
  stats.count_stall();
  CHECK(!stats.has_dropped_lately(1, kMinute));
  stats.count_dropped(2, 10);
  stats.count_dropped(3, 100);
  CHECK(stats.has_dropped_lately(159, kMinute));
  CHECK(!stats.has_dropped_lately(160, kMinute));
  ConnectionSnapshot snapshot;
  stats.copy_to(snapshot);
  CHECK(snapshot.dropped_msgs == 5);
  CHECK(snapshot.stalls == 1);
}

TEST_CASE("client stats: the peak of pending bytes lasts until the end of the next minute") {
  constexpr int64_t kMinute = 60;
  Traffic account;
  ClientStats stats(account, 0);
  CHECK(stats.pending_peak(7, 0, kMinute) == 7);
  stats.note_pending(500, 70, kMinute);
  stats.note_pending(100, 80, kMinute);
  CHECK(stats.pending_peak(900, 80, kMinute) == 900);
  CHECK(stats.pending_peak(7, 179, kMinute) == 500);
  CHECK(stats.pending_peak(7, 180, kMinute) == 7);
}

}  // namespace pipit
