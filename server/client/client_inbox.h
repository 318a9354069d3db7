// ClientInbox: an Inbox that counts replies, pulled messages, history and all other messages separately. Each kind has its own
// limit, so a flood of one kind does not displace the others. Home thread only.
#pragma once
#include <cstddef>
#include <string_view>

#include "protocol/jetstream/ack_subject.h"
#include "server/buffers/inbox.h"
#include "server/client/call_queue.h"

namespace pipit {

struct ClientInbox : Inbox {
  // The counter for a message with the reply subject `reply`; null: the program has not asked for it.
  size_t* asked_bytes(const SubscriptionState& state, std::string_view reply) {
    if (state.own.takes_replies) return &reply_bytes;
    if (state.is_history) return &history_bytes;
    const bool pulls = state.own.gives_back || state.own.on_removed;
    return pulls && reply.starts_with(js::kAckPrefix) ? &pulled_bytes : nullptr;
  }
  size_t unasked_bytes() const { return bytes() - reply_bytes - pulled_bytes - history_bytes; }
  // All consumers of an inbox pause together, and then take turns. So plain messages count only if push consumers deliver some.
  size_t consumer_backlog() const { return has_push_consumer ? bytes() : pulled_bytes; }

  size_t reply_bytes = 0, pulled_bytes = 0, history_bytes = 0;
  bool is_history_paused = false;  // until history_bytes is 0
  bool has_push_consumer = false;
};

}  // namespace pipit
