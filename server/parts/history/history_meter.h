// HistoryMeter: applies the HistoryAllowance of a client to one batch of stored messages. It lives for one call, on the
// reactor of the client.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "jetstream/setup/stream_setup.h"
#include "server/broker/endpoint.h"

namespace pipit {
class Admission;
}

namespace pipit::history {

class HistoryMeter {
 public:
  HistoryMeter(Endpoint& client, const js::StreamSetup& stream, std::string_view subject);

  // The nanoseconds until the client may get its messages from the sequence `first` to `last`; 0: now.
  int64_t wait_ns(uint64_t first, uint64_t last) const;
  // Records that the client was sent this range, with the given message and byte counts.
  void count(uint64_t first, uint64_t last, size_t messages, size_t bytes) const;

 private:
  Admission* const admission_;  // null for an in-process client, which has no rate limit
  const uint64_t subject_;      // as in HistoryRange
};

}  // namespace pipit::history
