// The requests that the server itself sends to a JetStream API: its own, or that of another server. Names of streams and
// consumers are not checked. Pure functions; any thread.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/jetstream/pull_request.h"
#include "protocol/rfc3339.h"

namespace pipit::js {

// The body of STREAM.MSG.GET and DIRECT.GET.
struct MessageGetRequest {
  uint64_t seq = 0;
  std::string last_by_subject = {}, next_by_subject = {};
  std::optional<proto::Timestamp> start_time = {};
  bool no_headers = false;
  int64_t batch = 0, max_bytes = 0;
  std::vector<std::string> multi_last = {};
  uint64_t up_to_seq = 0;
  std::optional<proto::Timestamp> up_to_time = {};
};

namespace api {

inline constexpr std::string_view kPrefix = "$JS.API.";

struct Request {
  std::string endpoint;  // the subject after the prefix, such as "STREAM.INFO.orders"
  std::string body = {};

  // `prefix` ends with a dot.
  std::string subject(std::string_view prefix = kPrefix) const {
    return std::string(prefix) + endpoint;
  }
};

// `config` is a JSON object.
Request create_stream(std::string_view stream, std::string_view config);
Request update_stream(std::string_view stream, std::string_view config);
Request restore_stream(std::string_view stream, std::string_view config);
Request stream_info(std::string_view stream);
Request delete_stream(std::string_view stream);
// Lists the streams that store `subject`; empty: all streams.
Request list_streams(std::string_view subject, uint64_t offset = 0);
Request stream_names(uint64_t offset);
// An empty `filter` and numbers of 0 restrict nothing.
Request purge_stream(std::string_view stream, std::string_view filter, uint64_t before_seq = 0,
                     uint64_t keep = 0);

// The body of the next two requests. It has only the sequence, single subjects, start time and limits of `query`.
std::string write_query(const MessageGetRequest& query);
Request get_message(std::string_view stream, const MessageGetRequest& query);
Request direct_get(std::string_view stream, const MessageGetRequest& query);
// Gets the last message of `subject`. The request's subject contains `subject`, so permissions can
// restrict it.
Request direct_get_last(std::string_view stream, std::string_view subject);
// `erase`: the stream also overwrites the bytes of the message.
Request delete_message(std::string_view stream, uint64_t seq, bool erase = false);

struct NewConsumer {
  std::string_view stream;
  // Both become part of the request's subject, so permissions can restrict them. `filter` needs a name.
  std::string_view name = {}, filter = {};
  std::string_view config = "{}";  // a JSON object
  std::string_view action = {};    // "create", "update", or empty for either
};
Request create_consumer(const NewConsumer& consumer);
Request consumer_info(std::string_view stream, std::string_view consumer);
Request reset_consumer(std::string_view stream, std::string_view consumer);
Request delete_consumer(std::string_view stream, std::string_view consumer);
Request list_consumers(std::string_view stream, uint64_t offset);
// A missing consumer does not answer this request, whereas consumer_info() always gets an answer. The members of `request`
// for priority groups are not sent.
Request pull(std::string_view stream, std::string_view consumer, const PullRequest& request);

}  // namespace api
}  // namespace pipit::js
