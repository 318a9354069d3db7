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
  // It was sent those of this range, which were so many messages and bytes.
  void count(uint64_t first, uint64_t last, size_t messages, size_t bytes) const;

 private:
  Admission* const admission_;  // null: the client is in the process, and has no rate
  const uint64_t subject_;      // as in HistoryRange
};

}  // namespace pipit::history
