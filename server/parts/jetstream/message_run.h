// MessageRun: consecutive messages for the same subscribers, packed into one slab so that they pass
// to another reactor as one item. Their bytes grow from the start of the slab, and their
// descriptors from its end. Not thread-safe.
#pragma once
#include <cstddef>
#include <cstdint>
#include <span>

#include "protocol/message.h"
#include "server/buffers/outgoing.h"
#include "transport/slab.h"

namespace pipit {

class MessageRun {
 public:
  static constexpr uint32_t kCapacity = net::SlabPool::kStandard;

  // Copies the message, or returns false if the slab is full. Requires, for the first one: fits().
  bool add(const Outgoing& message, net::SlabPool& pool);
  // A message that does not fit has to be sent separately.
  static bool fits(const Outgoing& message) { return room_of(message) <= kLargest; }
  bool empty() const { return count_ == 0; }
  // Oldest last.
  std::span<const proto::Message> messages() const { return {first_ - count_, count_}; }
  const net::SlabRef& slab() const { return slab_; }
  // Ends the run. Its messages stay valid while another reference to the slab exists.
  void clear();

 private:
  static constexpr size_t kLargest = kCapacity / 8;

  static size_t room_of(const Outgoing& message);
  void begin(net::SlabPool& pool);
  size_t free_bytes() const {
    return static_cast<size_t>(reinterpret_cast<const char*>(first_ - count_) - text_end_);
  }

  net::SlabRef slab_;
  proto::Message* first_ = nullptr;  // behind it
  size_t count_ = 0;
  char* text_end_ = nullptr;
};

}  // namespace pipit
