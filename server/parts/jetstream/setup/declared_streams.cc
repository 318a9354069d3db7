#include "server/parts/jetstream/setup/declared_streams.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "jetstream/config/stream_config_json.h"
#include "pipit/key_value.h"
#include "protocol/json_reader.h"
#include "server/client/js_api/bucket_stream.h"
#include "server/client/js_api/stream_records.h"

namespace pipit {
namespace {

using proto::JsonField;
using proto::JsonReader;
using proto::JsonShape;

struct DeclaredBucket {
  BucketConfig config;
  std::string storage = "file";
  int64_t replicas = 0;
  proto::JsonText republish;
};

constexpr JsonField<std::string> kOriginFields[] = {
    {"name", [](JsonReader& json, std::string& name) { json.read(name); }}};
constexpr JsonShape<std::string> kBucketOrigin{"StreamSource", kOriginFields};

void read_nanoseconds(JsonReader& json, std::chrono::nanoseconds& out) {
  int64_t ns = 0;
  json.read(ns, "time.Duration");
  out = std::chrono::nanoseconds(ns);
}

constexpr JsonField<DeclaredBucket> kBucketFields[] = {
    {"bucket", [](JsonReader& json, DeclaredBucket& b) { json.read(b.config.bucket); }},
    {"description", [](JsonReader& json, DeclaredBucket& b) { json.read(b.config.description); }},
    {"history",
     [](JsonReader& json, DeclaredBucket& b) {
       int64_t count = 1;
       json.read(count);
       b.config.history = static_cast<uint8_t>(std::clamp<int64_t>(count, 0, UINT8_MAX));
     }},
    {"ttl", [](JsonReader& json, DeclaredBucket& b) { read_nanoseconds(json, b.config.ttl); }},
    {"limit_marker_ttl",
     [](JsonReader& json, DeclaredBucket& b) { read_nanoseconds(json, b.config.marker_ttl); }},
    {"max_bytes", [](JsonReader& json, DeclaredBucket& b) { json.read(b.config.max_bytes); }},
    {"max_value_size",
     [](JsonReader& json, DeclaredBucket& b) { json.read(b.config.max_value_size); }},
    {"storage", [](JsonReader& json, DeclaredBucket& b) { json.read(b.storage); }},
    {"num_replicas", [](JsonReader& json, DeclaredBucket& b) { json.read(b.replicas); }},
    {"compression", [](JsonReader& json, DeclaredBucket& b) { json.read(b.config.compress); }},
    {"republish", [](JsonReader& json, DeclaredBucket& b) { json.read(b.republish); }},
    {"mirror",
     [](JsonReader& json, DeclaredBucket& b) { json.read(b.config.mirror, kBucketOrigin); }},
    {"sources", [](JsonReader& json,
                   DeclaredBucket& b) { json.read(b.config.sources, kBucketOrigin, false); }},
    {"metadata", [](JsonReader& json, DeclaredBucket& b) { json.read(b.config.metadata); }},
};
constexpr JsonShape<DeclaredBucket> kDeclaredBucket{"KeyValueConfig", kBucketFields};

// Appends the usual `fields` to an error about an unknown field.
std::string with_fields(std::string fault, std::string_view fields) {
  if (fault.starts_with("json: unknown field")) fault.append("; usual fields are ").append(fields);
  return fault;
}

}  // namespace

std::string read_declared_stream(std::string_view json, js::StreamConfig& out) {
  js::StreamConfigRequest request;
  std::string fault = js::read_stream_request(json, true, request);
  out = std::move(request.config);
  return with_fields(fault,
                     "name, subjects, storage, retention, max_age, max_bytes, max_msgs, "
                     "max_msgs_per_subject, discard and num_replicas");
}

std::string read_declared_bucket(std::string_view json, js::StreamConfig& out) {
  DeclaredBucket bucket;
  std::string fault = proto::read_json_request(json, true, bucket, kDeclaredBucket);
  out.name = stream_of_bucket(bucket.config.bucket);
  if (!fault.empty())
    return with_fields(fault, "bucket, history, ttl, max_bytes, max_value_size and storage");
  if (const auto checked = check_bucket(bucket.config, "buckets"); !checked.ok())
    return checked.error().text;
  if (bucket.storage == "memory")
    bucket.config.storage = StorageType::memory;
  else if (bucket.storage != "file")
    return R"(storage must be "file" or "memory")";
  StreamConfig stream = bucket_stream(bucket.config);
  if (!bucket.republish.text.empty())
    stream.more +=
        (stream.more.empty() ? "\"republish\":" : ",\"republish\":") + bucket.republish.text;
  fault = read_declared_stream(write_stream_config(stream), out);
  out.num_replicas = bucket.replicas;
  return fault;
}

}  // namespace pipit
