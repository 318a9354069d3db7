// PrioritySubscriptions: the subscriptions of one reactor's in-process clients whose messages bypass queued callbacks.
//
// Under a memory limit, each of a client's two inboxes pauses only the consumers that deliver to it. Consumers run on any
// reactor, and look up the inbox here while their client is full. Without a memory limit the set is empty. Thread-safe.
#pragma once
#include <cstdint>
#include <mutex>
#include <set>
#include <utility>

#include "server/broker/link_id.h"
#include "server/router/sub_ref.h"
#include "server/threads/mailbox.h"

namespace pipit {

// Set in the cid of a receiver that pauses a publisher for its priority inbox. Only links use this bit otherwise.
inline constexpr uint64_t kOfPriorityInbox = uint64_t{1} << kClusterShift;

inline Origin priority_inbox_of(Origin client) {
  client.cid |= kOfPriorityInbox;
  return client;
}

class PrioritySubscriptions {
 public:
  void set(uint32_t client_slot, uint32_t sub_slot, bool has_priority) {
    const std::scoped_lock lock(mutex_);
    if (has_priority)
      slots_.emplace(client_slot, sub_slot);
    else
      slots_.erase({client_slot, sub_slot});
  }
  bool contains(const router::SubRef& ref) const {
    const std::scoped_lock lock(mutex_);
    return slots_.contains({ref.connection, ref.sub});
  }

 private:
  mutable std::mutex mutex_;
  std::set<std::pair<uint32_t, uint32_t>> slots_;
};

}  // namespace pipit
