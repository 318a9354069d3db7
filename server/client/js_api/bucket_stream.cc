#include "server/client/js_api/bucket_stream.h"

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "protocol/json_writer.h"

namespace pipit {
namespace {

constexpr uint8_t kMostHistory = 64;
constexpr std::chrono::minutes kDuplicateWindow{2};

std::string subjects_of(std::string_view bucket) {
  return std::string(kBucketSubjectPrefix).append(bucket).append(".>");
}

}  // namespace

bool is_bucket_character(char c) {
  return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' ||
         c == '-';
}

Result<void> check_bucket(std::string_view bucket, const char* where) {
  if (!bucket.empty() && std::ranges::all_of(bucket, is_bucket_character)) return {};
  return Error{Errc::invalid_argument, 0, where,
               "a bucket's name consists of letters, digits, '-' and '_'"};
}

std::string stream_of_bucket(std::string_view bucket) {
  return std::string(kBucketStreamPrefix).append(bucket);
}

StreamConfig bucket_stream(const BucketConfig& bucket) {
  StreamConfig config;
  config.name = stream_of_bucket(bucket.bucket);
  config.description = bucket.description;
  config.storage = bucket.storage;
  config.max_msgs_per_subject = bucket.history;
  config.max_bytes = bucket.max_bytes;
  config.max_msg_size = bucket.max_value_size;
  config.max_age = bucket.ttl;
  config.duplicate_window = kDuplicateWindow;
  if (bucket.ttl.count() > 0)
    config.duplicate_window = std::min<std::chrono::nanoseconds>(bucket.ttl, kDuplicateWindow);
  config.discard_new = config.allow_rollup = config.deny_delete = config.allow_direct = true;
  config.compress = bucket.compress;
  config.metadata = bucket.metadata;
  config.allow_msg_ttl = bucket.marker_ttl.count() > 0;
  config.delete_marker_ttl = bucket.marker_ttl;
  if (!bucket.mirror.empty()) {
    config.mirror = StreamOrigin{stream_of_bucket(bucket.mirror), "", 0, ""};
    config.more = "\"mirror_direct\":true";
    return config;
  }
  config.subjects.push_back(subjects_of(bucket.bucket));
  for (const std::string& source : bucket.sources) {
    std::string transform = "\"subject_transforms\":[";
    proto::JsonWriter(transform)
        .begin_object()
        .field("src", subjects_of(source))
        .field("dest", subjects_of(bucket.bucket))
        .end_object();
    config.sources.push_back({stream_of_bucket(source), "", 0, transform + ']'});
  }
  return config;
}

Result<void> check_bucket(const BucketConfig& bucket, const char* where) {
  const auto invalid = [&](const char* text) {
    return Error{Errc::invalid_argument, 0, where, text};
  };
  PIPIT_TRY(check_bucket(bucket.bucket, where));
  if (!bucket.mirror.empty()) PIPIT_TRY(check_bucket(bucket.mirror, where));
  for (const std::string& source : bucket.sources) PIPIT_TRY(check_bucket(source, where));
  if (bucket.history < 1 || bucket.history > kMostHistory)
    return invalid("a bucket keeps 1 to 64 values of a key");
  if (!bucket.mirror.empty() && !bucket.sources.empty())
    return invalid("a mirror has no other sources");
  return {};
}

}  // namespace pipit
