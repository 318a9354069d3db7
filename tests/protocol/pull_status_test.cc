// Proves that the statuses of pull requests are read as Pipit, nats-server 2.15 and nats-server 2.9 write them.
#include "protocol/jetstream/pull_status.h"

#include <doctest/doctest.h>

#include <string>
#include <string_view>
#include <utility>

#include "protocol/jetstream/pull_request.h"

namespace pull_status_test {

using namespace pipit::js;
using Kind = PullStatus::Kind;

TEST_CASE("each status of a pull request has its kind and its text") {
  const std::pair<std::string_view, Kind> rows[] = {
      {"100 Idle Heartbeat", Kind::heartbeat},
      {"404 No Messages", Kind::no_messages},
      {"408 Request Timeout", Kind::timeout},
      {"408 Interest Expired", Kind::timeout},
      {"408 Requests Pending", Kind::requests_pending},
      {"409 Batch Completed", Kind::batch_completed},
      {"409 Message Size Exceeds MaxBytes", Kind::too_large},
      {"409 Exceeded MaxWaiting", Kind::max_waiting},
      {"409 Exceeded MaxRequestBatch of 7", Kind::max_batch},
      {"409 Exceeded MaxRequestExpires of 1m30s", Kind::max_expires},
      {"409 Exceeded MaxRequestMaxBytes of 10000", Kind::max_bytes},
      {"409 Consumer Deleted", Kind::deleted},
      {"409 Server Shutdown", Kind::shutdown},
      {"400 Bad Request - Priority Group missing", Kind::other},
      {"403 Permissions Violation", Kind::other},
      {"409 Consumer is push based", Kind::other},
      {"409 Leadership Change", Kind::other},
      {"412 Required Api Level", Kind::other},
      {"423 Nats-Wrong-Pin-Id", Kind::other},
  };
  for (const auto& row : rows) {
    const std::string headers = status_headers(row.first);
    CAPTURE(headers);
    const PullStatus status = parse_pull_status(headers);
    CHECK(status.kind == row.second);
    CHECK(status.text == row.first.substr(4));
    CHECK_FALSE(status.pending);
  }
  const PullStatus nobody = parse_pull_status("NATS/1.0 503\r\nNats-Subject: a\r\n\r\n");
  CHECK((nobody.kind == Kind::no_consumer && nobody.text.empty()));
}

TEST_CASE("a status of a pull request has its numbers") {
  CHECK(parse_pull_status(status_headers("408 Request Timeout", 12, 3400)).pending == 12);
  CHECK(parse_pull_status(status_headers("409 Batch Completed", 0, 3400)).pending == 0);
  CHECK(parse_pull_status(status_headers("409 Exceeded MaxRequestBatch of 25")).max_batch == 25);
  CHECK(parse_pull_status(
            "NATS/1.0 100 Idle Heartbeat\r\nNats-Last-Consumer: 41\r\nNats-Last-Stream: 99\r\n\r\n")
            .last_consumer_seq == 41);
}

TEST_CASE("malformed statuses of a pull request say nothing") {
  for (const std::string_view headers :
       {"", "NATS/1.0\r\n\r\n", "NATS/1.0 404", "HTTP/1.0 404\r\n\r\n",
        "NATS/1.0 No Messages\r\n\r\n", "NATS/1.0\r\nA: 404\r\n\r\n"}) {
    const PullStatus status = parse_pull_status(headers);
    CHECK((status.kind == Kind::other && status.text.empty()));
  }
  CHECK(parse_pull_status(status_headers("408 Request Timeout", -5, 0)).pending == 0);
  CHECK(parse_pull_status(status_headers("409 Exceeded MaxRequestBatch")).max_batch == 0);
}

}  // namespace pull_status_test
