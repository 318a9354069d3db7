#include "server/client/unfinished_reads.h"

#include <algorithm>
#include <thread>
#include <vector>

#include "pipit/feed.h"
#include "server/client/call_queue.h"

namespace pipit {
namespace {

bool has_unfinished_messages(const SubscriptionState& state) {
  return state.own.sync_queue->counts().messages > 0 ||
         (state.request_token && !state.request_token.unique());
}

}  // namespace

void UnfinishedReads::add_queue(SubscriptionState& state) {
  if (!has_unfinished_messages(state)) return;
  if (queues_.size() == queues_.capacity())
    std::erase_if(queues_, [](const auto& weak) { return weak.expired(); });
  queues_.push_back(state.weak_from_this());
}

bool UnfinishedReads::any(std::thread::id drainer) const {
  const auto is_being_read = [drainer](const auto& weak) {
    const auto state = weak.lock();
    if (state == nullptr) return false;
    const std::thread::id reader = state->reader.load(std::memory_order_relaxed);
    return reader != std::thread::id() && reader != drainer && has_unfinished_messages(*state);
  };
  return requests_ > 0 || std::ranges::any_of(queues_, is_being_read);
}

}  // namespace pipit
