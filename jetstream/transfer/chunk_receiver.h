// ChunkReceiver: receives a backup from a client in chunks. It acknowledges each chunk with an
// empty message after reading it. An empty chunk ends the backup. It times out if the client sends
// nothing for 5 s.
//
// receive() runs on the reactor, and everything else on the transfer's thread.
#pragma once
#include <condition_variable>
#include <deque>
#include <mutex>
#include <optional>
#include <string>

#include "jetstream/archive/byte_stream.h"
#include "jetstream/runtime/host.h"
#include "jetstream/transfer/transfers.h"

namespace pipit::js {

class ChunkReceiver final : public archive::ByteSource, public Receiver {
 public:
  // `is_patient`: it waits for each chunk until the server stops. An import may read files for long between two chunks.
  ChunkReceiver(Transfers& transfers, bool is_patient)
      : transfers_(transfers), is_patient_(is_patient) {}

  bool receive(const HostMessage& message) override;

  // Returns Errc::timeout if the next chunk does not arrive in time.
  Result<size_t> read(char* out, size_t size) override;
  // Discards the remaining chunks.
  Result<void> read_to_end();
  // Returns the subject for the restore's result: the reply subject of the last message, or of the
  // next one to arrive. Empty if there is none.
  std::string last_reply();
  uint64_t bytes() const { return bytes_; }

 private:
  struct Chunk {
    std::string reply, bytes;
  };
  Result<bool> next();
  void answer_current();

  Transfers& transfers_;
  const bool is_patient_;
  Chunk current_;  // being read; acknowledged afterwards
  size_t at_ = 0;
  bool has_current_ = false, ended_ = false;
  uint64_t bytes_ = 0;

  std::mutex mutex_;
  std::condition_variable arrived_;
  std::deque<Chunk> waiting_;
  size_t waiting_bytes_ = 0;
  bool without_reply_ = false, too_many_ = false, closed_ = false;
};

}  // namespace pipit::js
