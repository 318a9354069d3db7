// Slow consumers: when a subscriber counts as behind, and how it ends. The causes are max_pending, write_deadline and
// memory_limit. Call these functions on the thread of the endpoint's reactor; they may be called inside a delivery.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "protocol/errors.h"
#include "server/broker/delivered.h"

namespace pipit {

class Endpoint;

// Checks a message with which `pending` bytes would wait for `client`.
//   yes      send it
//   behind   send it, and pause its publisher
//   no       do not send it: the client was closed, or no_fast_producer_stall drops the message
Delivered check_pending(Endpoint& client, size_t pending);

// Logs, counts and closes `client`, unless it is closing. `cause` is for the log; empty: the text of `reason`.
void close_slow_consumer(Endpoint& client, proto::CloseReason reason, std::string_view cause = {});
// Like close_slow_consumer(), for a client whose backlog MemoryGuard has to free.
void close_for_memory(Endpoint& client);

// Counts messages that were dropped so that `client` can stay connected: see ConflationQueue.
void count_dropped(Endpoint& client, uint64_t messages);

}  // namespace pipit
