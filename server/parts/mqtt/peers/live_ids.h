// LiveIds: the latest messages with QoS 2 that this server has queued from the unmarked live copies of its peers.
//
// A peer may send such a message again by its queue, because its own notes (live_marks.h) end with the link, and cover
// only messages that it has queued at the same time. Unlike those notes, an id cannot be taken for a later, equal message.
//
// In memory only; one thread.
#pragma once
#include <cstdint>
#include <deque>
#include <optional>
#include <unordered_set>

#include "protocol/message.h"
#include "server/buffers/budget/memory_owner.h"
#include "server/parts/mqtt/senders.h"

namespace pipit::mqtt {

class LiveIds {
 public:
  using Key = std::optional<uint64_t>;  // nullopt: the message has no id

  // `use` outlives this.
  explicit LiveIds(MemoryUse& use) : charge_(use, MemoryKind::mqtt) {}

  // `peer` is the sender of the link. The key includes the content, because a client can reuse the headers of a message.
  static Key key_of(Sender peer, const proto::Message& message);

  // At the limit, it forgets the oldest key.
  void add(Key key);
  // The live copy could not be stored.
  void remove(Key key);
  bool contains(Key key) const { return key && keys_.contains(*key); }

 private:
  std::unordered_set<uint64_t> keys_;
  std::deque<uint64_t> by_age_;  // it may also hold removed keys
  MemoryCharge charge_;
};

}  // namespace pipit::mqtt
