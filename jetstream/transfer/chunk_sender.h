// ChunkSender: sends a backup to a client in chunks, as nats-server does. The client acknowledges
// each with an empty message, and its window limits the bytes in flight. The transfer ends if the
// client unsubscribes, or does not answer for 5 s.
//
// write() and end() run on the transfer's thread, and receive() on the reactor.
#pragma once
#include <condition_variable>
#include <memory>
#include <mutex>
#include <string>

#include "jetstream/archive/byte_stream.h"
#include "jetstream/runtime/host.h"
#include "jetstream/transfer/transfers.h"

namespace pipit::js {

class ChunkSender final : public archive::ByteSink, public Receiver {
 public:
  struct Wish {
    std::string to;                           // where chunks are published
    int64_t chunk_size = 0, window_size = 0;  // 0: the default
  };
  // `answers` is the prefix of the acknowledgements' subjects.
  ChunkSender(Transfers& transfers, const Wish& wish, std::string answers);

  // Waits for a subscriber, because clients may subscribe only after the API reply.
  Result<void> wait_for_listener();
  Result<void> write(std::string_view bytes) override;
  // Sends the remaining bytes, and then a message with the outcome.
  void end(const Result<void>& outcome);

  bool receive(const HostMessage& message) override;

 private:
  Result<void> wait_for_room();
  void publish(std::string reply, std::string headers, std::string payload);
  enum class Listener : uint8_t { any, literal };
  Result<bool> is_heard(Listener wanted);
  Result<void> check_listener();

  Transfers& transfers_;
  const std::string to_, answers_;
  const size_t chunk_size_;
  std::string chunk_;
  uint64_t sent_ = 0;

  std::mutex mutex_;
  std::condition_variable answered_;
  size_t room_;  // chunks that may be sent before another answer
};

}  // namespace pipit::js
