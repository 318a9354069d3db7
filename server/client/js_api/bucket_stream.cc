#include "server/client/js_api/bucket_stream.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>
#include <vector>

#include "protocol/json_writer.h"
#include "server/client/js_api/stream_records.h"

namespace pipit {
namespace {

constexpr uint8_t kMostHistory = 64;
constexpr std::chrono::minutes kDuplicateWindow{2};

std::string subjects_of(std::string_view bucket) {
  return std::string(kBucketSubjectPrefix).append(bucket).append(".>");
}

// Limits the duplicate window to the values' lifetime; a `ttl` of 0 is unlimited.
std::chrono::nanoseconds window_within(std::chrono::nanoseconds window,
                                       std::chrono::nanoseconds ttl) {
  return ttl.count() > 0 ? std::min(window, ttl) : window;
}

StreamOrigin source_of_bucket(std::string_view source, std::string_view bucket) {
  std::string transform = "\"subject_transforms\":[";
  proto::JsonWriter(transform)
      .begin_object()
      .field("src", subjects_of(source))
      .field("dest", subjects_of(bucket))
      .end_object();
  return {stream_of_bucket(source), "", 0, transform + ']'};
}

}  // namespace

bool is_bucket_character(char c) {
  return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' ||
         c == '-';
}

Result<void> check_bucket(std::string_view bucket, const char* where) {
  if (!bucket.empty() && std::ranges::all_of(bucket, is_bucket_character)) return {};
  return Error{Errc::invalid_argument, 0, where,
               "a bucket name may contain only letters, digits, '-' and '_'"};
}

std::string stream_of_bucket(std::string_view bucket) {
  return std::string(kBucketStreamPrefix).append(bucket);
}

std::string bucket_name(std::string_view stream) {
  if (stream.starts_with(kBucketStreamPrefix)) stream.remove_prefix(kBucketStreamPrefix.size());
  return std::string(stream);
}

StreamConfig bucket_stream(const BucketConfig& bucket) {
  StreamConfig config;
  config.name = stream_of_bucket(bucket.bucket);
  config.duplicate_window = kDuplicateWindow;
  config.discard_new = config.allow_rollup = config.deny_delete = config.allow_direct = true;
  if (!bucket.mirror.empty()) config.more = "\"mirror_direct\":true";
  return changed_bucket_stream(std::move(config), bucket);
}

StreamConfig changed_bucket_stream(StreamConfig stream, const BucketConfig& bucket) {
  stream.description = bucket.description;
  stream.storage = bucket.storage;
  stream.max_msgs_per_subject = bucket.history;
  stream.max_bytes = bucket.max_bytes;
  stream.max_msg_size = bucket.max_value_size;
  const bool is_usual = stream.duplicate_window == window_within(kDuplicateWindow, stream.max_age);
  stream.duplicate_window =
      window_within(is_usual ? kDuplicateWindow : stream.duplicate_window, bucket.ttl);
  stream.max_age = bucket.ttl;
  stream.compress = bucket.compress;
  stream.metadata = bucket.metadata;
  stream.allow_msg_ttl |= bucket.marker_ttl.count() > 0;  // cannot be switched off
  stream.delete_marker_ttl = bucket.marker_ttl;
  stream.more =
      merge_members(merge_members(stream.more, replicas_member(bucket.replicas)), bucket.more);
  if (bucket.mirror.empty()) {
    if (stream.mirror) stream.more = merge_members(stream.more, R"("mirror_direct":null)");
    stream.mirror.reset();
    if (stream.subjects.empty() && (stream.sources.empty() || bucket.sources.empty()))
      stream.subjects.push_back(subjects_of(bucket.bucket));
  } else if (!stream.mirror || bucket_name(stream.mirror->name) != bucket.mirror) {
    stream.mirror = StreamOrigin{stream_of_bucket(bucket.mirror), "", 0, ""};
  }
  std::vector<StreamOrigin> left = std::exchange(stream.sources, {});
  for (const std::string& source : bucket.sources) {
    const auto old = std::ranges::find_if(
        left, [&](const StreamOrigin& each) { return bucket_name(each.name) == source; });
    stream.sources.push_back(old == left.end() ? source_of_bucket(source, bucket.bucket) : *old);
    if (old != left.end()) left.erase(old);
  }
  return stream;
}

Result<void> check_bucket(const BucketConfig& bucket, const char* where) {
  const auto invalid = [&](const char* text) {
    return Error{Errc::invalid_argument, 0, where, text};
  };
  PIPIT_TRY(check_bucket(bucket.bucket, where));
  if (!bucket.mirror.empty()) PIPIT_TRY(check_bucket(bucket.mirror, where));
  for (const std::string& source : bucket.sources) PIPIT_TRY(check_bucket(source, where));
  if (bucket.history < 1 || bucket.history > kMostHistory)
    return invalid("a bucket's history must be 1 to 64");
  if (!bucket.mirror.empty() && !bucket.sources.empty())
    return invalid("a mirror cannot also have sources");
  return {};
}

}  // namespace pipit
