#include "server/client/unfinished_reads.h"

#include <algorithm>
#include <thread>
#include <vector>

#include "pipit/feed.h"
#include "server/client/call_queue.h"

namespace pipit {

void UnfinishedReads::add_queue(SubscriptionState& state) {
  if (state.own.sync_queue->counts().messages == 0) return;
  if (queues_.size() == queues_.capacity())
    std::erase_if(queues_, [](const auto& weak) { return weak.expired(); });
  queues_.push_back(state.weak_from_this());
}

bool UnfinishedReads::any(std::thread::id drainer) const {
  const auto is_being_read = [drainer](const auto& weak) {
    const auto state = weak.lock();
    if (state == nullptr) return false;
    const std::thread::id reader = state->reader.load(std::memory_order_relaxed);
    return reader != std::thread::id() && reader != drainer &&
           state->own.sync_queue->counts().messages > 0;
  };
  return requests_ > 0 || std::ranges::any_of(queues_, is_being_read);
}

}  // namespace pipit
