#include "server/parts/jetstream/message_run.h"

#include <new>
#include <utility>

#include "pipit/result.h"

namespace pipit {

static_assert(sizeof(net::Slab) % alignof(proto::Message) == 0);

size_t MessageRun::room_of(const Outgoing& message) {
  return message.room() + sizeof(proto::Message);
}

bool MessageRun::add(const Outgoing& message, net::SlabPool& pool) {
  PIPIT_ASSERT(!empty() || fits(message));
  if (empty()) begin(pool);
  if (free_bytes() < room_of(message)) return false;
  ++count_;
  TextCursor at{text_end_};
  new (first_ - count_) proto::Message(message.write(at));
  text_end_ = at.at;
  return true;
}

// Short runs share a slab. Otherwise a thousand consumers with one message each would take 64 MB.
void MessageRun::begin(net::SlabPool& pool) {
  if (!slab_)
    slab_ = pool.make(kCapacity);
  else if (!slab_.unique())
    return;
  text_end_ = reinterpret_cast<char*>(slab_.bytes());
  first_ = reinterpret_cast<proto::Message*>(text_end_ + kCapacity);
}

void MessageRun::clear() {
  first_ -= std::exchange(count_, 0);
  if (slab_ && !slab_.unique() && free_bytes() < kLargest) slab_.reset();
}

}  // namespace pipit
