// The stream behind a key-value bucket, as the official clients make it. Any thread.
#pragma once
#include <string>
#include <string_view>

#include "pipit/jetstream.h"
#include "pipit/key_value.h"
#include "pipit/result.h"

namespace pipit {

inline constexpr std::string_view kBucketStreamPrefix = "KV_", kBucketSubjectPrefix = "$KV.";

// True for the characters that the name of a bucket may have.
bool is_bucket_character(char c);
// Both fail with Errc::invalid_argument; `where` names the call.
Result<void> check_bucket(std::string_view bucket, const char* where);
Result<void> check_bucket(const BucketConfig& bucket, const char* where);

std::string stream_of_bucket(std::string_view bucket);
// The name of a stream without kBucketStreamPrefix, if it has that.
std::string bucket_name(std::string_view stream);
StreamConfig bucket_stream(const BucketConfig& bucket);
// Returns `stream` with the settings for which `bucket` has a field.
StreamConfig changed_bucket_stream(StreamConfig stream, const BucketConfig& bucket);

}  // namespace pipit
