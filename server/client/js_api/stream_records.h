// Converts the structs of pipit/jetstream.h to and from the JSON of the JetStream API. Any thread.
//
// The read_...() functions parse a response body. They return an error response as an Error with
// its code and description; `where` names the call.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/jetstream.h"
#include "protocol/jetstream/api_errors.h"

namespace pipit {

inline constexpr auto kNoMessageFound = static_cast<uint16_t>(js::JsErr::no_message_found);

// Converts a JetStream API error into an Error with the matching Errc.
Error to_error(js::ApiError error, const char* where);

std::string write_stream_config(const StreamConfig& config);
std::string write_consumer_config(const ConsumerConfig& config);
// Merges two lists of JSON members, as in StreamConfig::more. Returns the members of `kept` that
// `wanted` does not name, and the non-null members of `wanted`. Invalid JSON is returned unchanged,
// so that the server rejects it.
std::string merge_members(const std::string& kept, const std::string& wanted);
// True if such a list has a member of this name. Values and nested members do not count.
bool has_member(const std::string& members, std::string_view name);
// The member of a JSON object that sets this number of replicas; empty for 0.
std::string replicas_member(int replicas);
// The prefix of the API by which a mirror or source reaches its origin; empty: it is in the same JetStream.
std::string external_api(const StreamOrigin& origin);
// Returns `wanted` with the settings of `current` for which it has no field, also those of its mirror and sources.
StreamConfig with_unknown_settings(StreamConfig wanted, const StreamConfig& current);
// The pattern of the messages that the stream republishes; empty: it has no `republish`.
std::string republished_subjects(const StreamConfig& config);

Result<PubAck> read_pub_ack(std::string_view body, const char* where);
Result<StreamInfo> read_stream_info(std::string_view body, const char* where);
Result<ConsumerInfo> read_consumer_info(std::string_view body, const char* where);
// Only checks that the response is not an error.
Result<void> read_success(std::string_view body, const char* where);
Result<uint64_t> read_purged(std::string_view body, const char* where);
// The server's timestamp in a stream info response. Servers before 2.10 send none, which yields the
// epoch.
Result<StoredTime> read_answer_time(std::string_view body, const char* where);
// The times of a stream's first and last message, from the stream info of a non-empty stream.
struct StoredSpan {
  StoredTime first, last;
};
StoredSpan read_stored_span(std::string_view body);
// Whether an answer describes a stream whose replicas have no leader.
bool is_leaderless(std::string_view body);
std::string write_replay_options(const ReplayOptions& options);
Result<Replayed> read_replayed(std::string_view body, const char* where);
// Returns the subject for a backup's chunks from a STREAM.RESTORE response.
Result<std::string> read_deliver_subject(std::string_view body, const char* where);
Result<StoredMessage> read_stored_message(std::string_view body, const char* where);

// One page of a list. `total`: of all pages.
template <class T>
struct Page {
  std::vector<T> records;
  int64_t total = 0;
  size_t missing = 0;  // records of this page whose servers have not answered
};
Result<Page<StreamInfo>> read_streams(std::string_view body, const char* where);
Result<Page<std::string>> read_stream_names(std::string_view body, const char* where);
Result<Page<ConsumerInfo>> read_consumers(std::string_view body, const char* where);

}  // namespace pipit
