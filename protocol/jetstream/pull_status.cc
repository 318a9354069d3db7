#include "protocol/jetstream/pull_status.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "protocol/headers.h"

namespace pipit::js {
namespace {

// The first row that is a prefix of the status applies.
constexpr std::pair<std::string_view, PullStatus::Kind> kPullStatuses[] = {
    {"100", PullStatus::Kind::heartbeat},
    {"404", PullStatus::Kind::no_messages},
    {"408 Requests Pending", PullStatus::Kind::requests_pending},
    {"408", PullStatus::Kind::timeout},
    {"409 Batch Completed", PullStatus::Kind::batch_completed},
    {"409 Message Size Exceeds MaxBytes", PullStatus::Kind::too_large},
    {"409 Exceeded MaxWaiting", PullStatus::Kind::max_waiting},
    {"409 Exceeded MaxRequestBatch", PullStatus::Kind::max_batch},
    {"409 Exceeded MaxRequestExpires", PullStatus::Kind::max_expires},
    {"409 Exceeded MaxRequestMaxBytes", PullStatus::Kind::max_bytes},
    {"409 Consumer Deleted", PullStatus::Kind::deleted},
    {"409 Server Shutdown", PullStatus::Kind::shutdown},
    {"503", PullStatus::Kind::no_consumer},
    {"", PullStatus::Kind::other},
};

// Returns 0 if the text is not a valid count.
int64_t parse_count(std::string_view text) {
  int64_t count = 0;
  std::from_chars(text.data(), text.data() + text.size(), count);
  return std::max<int64_t>(count, 0);
}

}  // namespace

PullStatus parse_pull_status(std::string_view headers) {
  const std::string_view code = proto::header_status(headers);
  if (code.empty()) return {};
  std::string_view line = headers.substr(static_cast<size_t>(code.data() - headers.data()));
  line = line.substr(0, line.find('\r'));
  const auto matches = [line](const auto& row) { return line.starts_with(row.first); };
  PullStatus status{std::ranges::find_if(kPullStatuses, matches)->second,
                    line.substr(std::min(line.size(), code.size() + 1))};
  if (status.kind == PullStatus::Kind::max_batch)
    status.max_batch = parse_count(line.substr(line.rfind(' ') + 1));
  if (const auto pending = proto::header_value(headers, "Nats-Pending-Messages"))
    status.pending = parse_count(*pending);
  status.last_consumer_seq =
      parse_count(proto::header_value(headers, "Nats-Last-Consumer").value_or(""));
  return status;
}

}  // namespace pipit::js
