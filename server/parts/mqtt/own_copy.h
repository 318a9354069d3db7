// Copies a message into its own slab for long-term storage, because its original slab also holds
// many other messages.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "server/buffers/held_message.h"
#include "server/buffers/outgoing.h"

namespace pipit::mqtt {

inline HeldMessage own_copy(std::string_view subject, std::string_view reply,
                            std::string_view headers, std::string_view payload) {
  const Outgoing out{.subject = subject, .reply = reply, .headers = headers, .bytes = payload};
  HeldMessage held;
  held.slab = net::make_slab(static_cast<uint32_t>(out.room()));
  TextCursor at{reinterpret_cast<char*>(held.slab.bytes())};
  held.message = out.write(at);
  return held;
}

inline HeldMessage own_copy(const proto::Message& message) {
  return own_copy(message.subject, message.reply, message.headers(), message.body());
}

// The overhead of a slab: its own header and the allocator's.
inline constexpr size_t kSlabOverhead = sizeof(net::Slab) + 32;
// The memory used by a result of own_copy().
inline size_t weight_of(const HeldMessage& copy) { return copy.slab.capacity() + kSlabOverhead; }
// Estimates the memory that own_copy() would use for `message`.
inline size_t weight_of(const proto::Message& message) {
  return message.subject.size() + message.reply.size() + message.headers().size() +
         message.body().size() + kSlabOverhead;
}

}  // namespace pipit::mqtt
