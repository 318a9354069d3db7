#include "jetstream/transfer/backup_requests.h"

#include "jetstream/config/stream_config_json.h"
#include "protocol/json_reader.h"

namespace pipit::js {
namespace {

using proto::JsonField;
using proto::JsonReader;
using proto::JsonShape;

constexpr JsonField<SnapshotRequest> kSnapshotFields[] = {
    {"deliver_subject", [](JsonReader& json, SnapshotRequest& r) { json.read(r.deliver_subject); }},
    {"no_consumers", [](JsonReader& json, SnapshotRequest& r) { json.read(r.no_consumers); }},
    {"chunk_size", [](JsonReader& json, SnapshotRequest& r) { json.read(r.chunk_size, "int"); }},
    {"window_size", [](JsonReader& json, SnapshotRequest& r) { json.read(r.window_size, "int"); }},
    {"jsck",
     [](JsonReader& json, SnapshotRequest&) {
       bool checks = false;  // every message that is read is checked
       json.read(checks);
     }},
};
constexpr JsonShape<SnapshotRequest> kSnapshot{"JSApiStreamSnapshotRequest", kSnapshotFields};

struct RestoreRequest {
  StreamConfigRequest stream;
};
constexpr JsonField<RestoreRequest> kRestoreFields[] = {
    {"config", [](JsonReader& json, RestoreRequest& r) { read_stream_request(json, r.stream); }},
    {"state", [](JsonReader& json, RestoreRequest&) { (void)json.raw(); }},
};
constexpr JsonShape<RestoreRequest> kRestore{"JSApiStreamRestoreRequest", kRestoreFields};

}  // namespace

std::string read_snapshot_request(std::string_view body, bool strict, SnapshotRequest& out) {
  return proto::read_json_request(body, strict, out, kSnapshot);
}

std::string read_restore_request(std::string_view body, bool strict, StreamConfig& out) {
  RestoreRequest request;
  std::string fault = proto::read_json_request(body, strict, request, kRestore);
  out = std::move(request.stream.config);
  return fault;
}

}  // namespace pipit::js
