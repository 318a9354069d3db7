// UploadQueue: under `memory_limit`, lets the clients of one reactor take turns at sending large messages.
//
// An upload is an operation whose size is known and whose bytes have not all arrived. It needs room from
// MemoryLedger::upload_room(). Until then its client is paused, and the bytes stay in the kernel. An upload that stalls
// gives up its room, so that the others go on; MemoryGuard closes its client if the memory is needed.
//
// Used on the thread of its reactor.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>

#include "server/broker/endpoint.h"

namespace pipit {

class UploadQueue {
 public:
  UploadQueue(Reactor& reactor, uint32_t reactors) : reactor_(reactor), reactors_(reactors) {}
  ~UploadQueue();
  UploadQueue(const UploadQueue&) = delete;

  // Call it after each read that leaves `received` of the `size` bytes of an operation. False: `client` is paused, and
  // calls again when it is released.
  bool may_receive(Endpoint& client, size_t size, size_t received);
  // The upload of `client`, if it has one, is complete or abandoned.
  void end(Endpoint& client);
  // Whether `client` has an upload that has not stalled, and for which there still is room.
  bool keeps_room_for(const Endpoint& client);

 private:
  struct Waiting {
    Origin client;
    size_t size;
  };

  void advance_period();
  // The bytes of all uploads that have not stalled.
  uint64_t active_bytes();
  bool has_room(size_t size, bool overtakes);
  void count(Upload& upload, size_t size);
  void uncount(Upload& upload);
  void on_timer();

  Reactor& reactor_;
  const uint32_t reactors_;
  // The sizes of the uploads that last made progress in this period, and in the one before.
  uint64_t current_bytes_ = 0, previous_bytes_ = 0;
  uint32_t period_ = 0;
  int64_t period_end_ns_ = 0;
  std::deque<Waiting> waiting_;
  MemberTimer<UploadQueue> timer_{*this, &UploadQueue::on_timer};
};

}  // namespace pipit
