// OriginCheck: notices that the origin of a mirror or source has reused sequences that the copy has passed.
//
// The copy keeps its data, and continues after its position. While the origin ends before that position, the check reports an
// error. If the origin is proven to be a new stream with messages that the copy skips, the error lasts, also across restarts.
//
// One thread at a time: that of Followers. load() may wait for the disk.
#pragma once
#include <cstdint>
#include <optional>
#include <string>

#include "jetstream/config/settings.h"
#include "jetstream/setup/stream_setup.h"
#include "protocol/jetstream/api_errors.h"

namespace pipit::js {

class OriginCheck {
 public:
  // The references outlive this.
  OriginCheck(const Settings& settings, const StreamSetup& stream, const StreamSource& source)
      : settings_(settings), stream_(stream), source_(source) {}

  Result<void> load();
  // The copy continues after the origin's sequence `seq`. `message_ns`: the origin's time of its last message; 0: unknown.
  void begin(uint64_t seq, int64_t message_ns);
  // True while the caller should pass the origin's state to compare().
  bool is_due() const { return seq_ != 0; }
  void compare(int64_t created_ns, const store::StreamState& origin);
  // For an origin whose state is not available: it has a new identity and delivers nothing, or it has delivered a message.
  void set_behind(bool is_behind);

  const std::optional<ApiError>& error() const { return error_; }

 private:
  const Settings& settings_;
  const StreamSetup& stream_;
  const StreamSource& source_;
  uint64_t seq_ = 0, skipped_seq_ = 0;
  int64_t message_ns_ = 0;
  int64_t recreated_ns_ = 0;  // the creation time of the origin whose messages are skipped; 0: none
  std::optional<ApiError> error_;
};

}  // namespace pipit::js
