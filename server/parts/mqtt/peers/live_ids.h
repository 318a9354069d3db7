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
#include <unordered_map>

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

  // A live copy has arrived. At the limit, this forgets the oldest key.
  void add(Key key);
  // Does nothing unless the key has been added.
  void set_stored(Key key);
  bool has_arrived(Key key) const { return key && is_stored_.contains(*key); }
  bool is_stored(Key key) const { return has_arrived(key) && is_stored_.at(*key); }

 private:
  std::unordered_map<uint64_t, bool> is_stored_;
  std::deque<uint64_t> by_age_;
  MemoryCharge charge_;
};

}  // namespace pipit::mqtt
