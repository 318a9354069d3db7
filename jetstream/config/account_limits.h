// AccountLimits: the JetStream limits of one account. -1 means no limit.
#pragma once
#include <cstdint>

namespace pipit::js {

struct AccountLimits {
  int64_t max_memory = -1;
  int64_t max_storage = -1;
  int64_t max_streams = -1;
  int64_t max_consumers = -1;
  int64_t max_ack_pending = -1;
  int64_t memory_max_stream_bytes = -1;
  int64_t storage_max_stream_bytes = -1;
  bool max_bytes_required = false;
};

}  // namespace pipit::js
