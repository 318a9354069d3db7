// FileDownload: reads the answer to a request for a file on a worker thread, one piece at a time, so that neither the
// reactor waits for the disk nor a slow client holds more than a piece.
//
// Used on the thread of its reactor. It may be destroyed at any time, also in Receiver::on_piece().
#pragma once
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "server/broker/reactor.h"
#include "transport/http/head.h"
#include "transport/worker_pool.h"

namespace pipit::static_files {

class ContentHashes;

class FileDownload {
 public:
  // A client that reads nothing for this time is closed.
  static constexpr int64_t kStalledNs = 60 * kNsPerSecond;

  class Receiver {
   public:
    // The result of FileAnswer::next().
    virtual void on_piece(std::optional<std::string> piece) = 0;

   protected:
    ~Receiver() = default;
  };

  // `head` is that of a GET or HEAD. `extra` and `close`: see web::answer_head().
  FileDownload(Reactor& reactor, Receiver& receiver, const net::HttpHead& head, std::string extra,
               bool close);
  ~FileDownload();
  FileDownload(const FileDownload&) = delete;

  // True from read_piece() until on_piece().
  bool is_reading() const;
  // True if the receiver has got all pieces.
  bool complete() const;
  // Requires: neither of the above. `workers` are stopped before the reactor is destroyed. False: no thread can be started.
  [[nodiscard]] bool read_piece(net::WorkerPool& workers,
                                const std::shared_ptr<ContentHashes>& hashes);

 private:
  struct State;

  Reactor& reactor_;
  std::shared_ptr<State> state_;  // shared with the task that reads
};

}  // namespace pipit::static_files
