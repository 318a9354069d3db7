// pipit/feed_limits.h -- the capacity of a SyncSubscription or a Feed.
#pragma once
#include <cstddef>

namespace pipit {

// Limits the messages queued for next(). Further messages are dropped; next() reports each gap
// once, as Errc::slow_consumer with the number of dropped messages. An empty queue accepts any
// message.
struct FeedLimits {
  size_t messages = size_t{512} << 10U;
  size_t bytes = size_t{64} << 20U;  // of subjects, headers and payloads, without overhead
};

}  // namespace pipit
