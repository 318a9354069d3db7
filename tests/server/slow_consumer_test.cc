#include "server/broker/backpressure/slow_consumer.h"

#include <doctest/doctest.h>

#include <string>
#include <string_view>

#include "tests/server/recording_endpoint.h"
#include "tests/server/small_broker.h"

namespace pipit {
namespace {

Options with_max_pending_of_1000() {
  Options options;
  options.max_payload = 100;
  options.max_pending = 1000;
  return options;
}

TEST_CASE("slow consumer: is behind above three quarters of max_pending, and closed above it") {
  test::SmallBroker small(1, with_max_pending_of_1000());
  test::RecordingEndpoint& client = test::RecordingEndpoint::open(small[0]);
  CHECK(check_pending(client, 750) == Delivered::yes);
  CHECK(check_pending(client, 751) == Delivered::behind);
  CHECK(check_pending(client, 1000) == Delivered::behind);
  CHECK(client.snapshot(false).stalls == 2);
  CHECK(!client.closing());
  CHECK(check_pending(client, 1001) == Delivered::no);
  CHECK(client.snapshot(false).reason ==
        proto::reason_text(proto::CloseReason::slow_consumer_pending));
}

TEST_CASE("slow consumer: with no_fast_producer_stall it loses the message, and stays") {
  Options options = with_max_pending_of_1000();
  options.no_fast_producer_stall = true;
  test::SmallBroker small(1, options);
  test::RecordingEndpoint& client = test::RecordingEndpoint::open(small[0]);
  CHECK(check_pending(client, 751) == Delivered::no);
  CHECK(!client.closing());
  count_dropped(client, 3);
  CHECK(client.snapshot(false).dropped_msgs == 3);
  CHECK(small[0].counters().dropped_msgs == 3);
}

TEST_CASE("slow consumer: its end is logged and counted once") {
  std::string log;
  Options options;
  options.log = [&log](LogLevel, std::string_view line) { log.append(line).append("\n"); };
  test::SmallBroker small(1, options);
  test::RecordingEndpoint& client = test::RecordingEndpoint::open(small[0]);
  client.pending = 5000;
  close_for_memory(client);
  close_slow_consumer(client, proto::CloseReason::slow_consumer_deadline);
  CHECK(log.ends_with(
      "Slow Consumer Detected: the server is at its memory_limit, and holds 5000 bytes for this "
      "client\n"));
  CHECK(small[0].counters().slow_consumers == 1);
  CHECK(client.account().slow_consumers == 1);
}

}  // namespace
}  // namespace pipit
