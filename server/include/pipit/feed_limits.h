// pipit/feed_limits.h -- the capacity of a SyncSubscription or a Feed.
#pragma once
#include <cstddef>

namespace pipit {

// The most that may wait for next(). Further messages are dropped, and next() returns
// Errc::slow_consumer once in their place, with their number. An empty queue accepts any message.
struct FeedLimits {
  size_t messages = size_t{512} << 10U;
  size_t bytes = size_t{64} << 20U;  // of subjects, headers and payloads, without overhead
};

}  // namespace pipit
