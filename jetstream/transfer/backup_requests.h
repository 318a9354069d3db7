// The bodies of STREAM.SNAPSHOT and STREAM.RESTORE. Each read...() returns what is wrong with the body, for
// JsErr::invalid_json, or an empty string. Any thread.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "jetstream/config/stream_config.h"

namespace pipit::js {

struct SnapshotRequest {
  std::string deliver_subject;
  bool no_consumers = false;
  int64_t chunk_size = 0, window_size = 0;  // 0: the default
};
std::string read_snapshot_request(std::string_view body, bool strict, SnapshotRequest& out);

// The state in the request is ignored: the backup has it, too.
std::string read_restore_request(std::string_view body, bool strict, StreamConfig& out);

}  // namespace pipit::js
