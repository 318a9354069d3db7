// Why JetStream has refused a write or a deletion. NATS gives several causes one err_code, so only the description tells them
// apart. No other code should search a description for a cause. Pure; any thread.
#pragma once
#include <cstdint>
#include <string_view>

namespace pipit::js {

enum class Cause : uint8_t {
  other,
  memory_limit,   // for example, in a store without a disk
  storage_limit,  // of the account or the server; memory_limit sets one, too
  full_disk,
  disk_error,     // EIO
  stream_limit,   // max_msgs or max_bytes
  subject_limit,  // max_msgs_per_subject
  no_message,
  deny_delete,
};

inline constexpr std::string_view kFullDiskText = "no space left on device",
                                  kDiskErrorText = "input/output error",
                                  kNoMessageText = "no message found",
                                  kBeyondEndText = "stream store EOF",
                                  kDenyDeleteText = "message delete not permitted";

Cause cause_of(uint16_t err_code, std::string_view description);

}  // namespace pipit::js
