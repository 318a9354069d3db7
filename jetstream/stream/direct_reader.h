// DirectReader: reads for direct gets of one account what may have to wait for the disk, on a thread of a pool. In
// each turn it reads one piece for each get that waits; the next piece is read when the stream's reactor
// has published this one, so that large gets take turns and hold little memory.
#pragma once
#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>

#include "jetstream/read/direct_read.h"
#include "jetstream/runtime/worker_pool.h"
#include "jetstream/stream/homes.h"
#include "server/buffers/budget/memory_use.h"

namespace pipit::js {

class DirectReader {
 public:
  explicit DirectReader(Homes& homes,
                        std::shared_ptr<const MemoryUse> memory = std::make_shared<MemoryUse>());
  ~DirectReader() { stop(); }

  // [home reactor] Answers `request` on the reactor of this index. `weight`: bytes of the
  // request. False: too many are under way.
  bool push(size_t home, const HostMessage& request, std::unique_ptr<DirectRead> read,
            size_t weight);
  // [home reactor] A get that waits elsewhere for the disk, until leave(), counts as well. False: too
  // many do.
  bool admit(uint64_t from, size_t weight);
  void leave(uint64_t from, size_t weight);
  // [any thread] True until the answers of all admitted gets are posted to their reactors.
  bool has_gets();
  // [any thread] The same for the gets of these clients, as in HostMessage::from.
  bool has_gets_of(std::span<const uint64_t> clients);
  // [home reactor] For others whose reading may have to wait: runs `reading` there, and what
  // it returns on the reactor of this index, unless it has closed. Who asks has few at once.
  // A long reading returns null after each piece, and is called again later. Each turn continues one of these.
  using Reading = std::function<std::function<void()>()>;
  void read(size_t home, Reading reading);
  // [home reactor] Publishes wait for what it reads, and weigh that much. True: whoever publishes more
  // should pause until is_behind() says no.
  bool defer(size_t bytes) { return deferred_bytes_.fetch_add(bytes) + bytes > deferred_max_; }
  size_t deferred_max() const { return deferred_max_; }  // beyond it, defer() says true
  void undefer(size_t bytes) { deferred_bytes_.fetch_sub(bytes); }
  bool is_behind() const { return deferred_bytes_.load() > deferred_max_ / 2; }
  // `pool` outlives this.
  void start(WorkerPool& pool);
  // Runs one turn of the work. False: there is nothing to do. Called by simulations, which do without
  // a pool.
  bool turn();
  // The piece at hand is finished, all others are dropped. Idempotent. [not in a turn]
  void stop();

 private:
  struct Get {
    size_t home = 0;
    std::string reply;
    std::unique_ptr<DirectRead> read;
    size_t weight = 0;
    uint64_t from = 0;
  };
  static constexpr size_t kGetsMax = 4096;

  using Gets = std::deque<std::shared_ptr<Get>>;
  // Answers that go to a reactor together.
  struct Delivery {
    struct Piece {
      std::shared_ptr<Get> get;
      std::vector<DirectAnswer> answers;
      bool more = false;
    };
    size_t home = 0, bytes = 0;
    std::vector<Piece> pieces;
  };

  void uncount(uint64_t from, size_t weight);  // with the lock
  void read(const Gets& gets);
  bool postpone(const Gets& gets, Gets::const_iterator from);
  void deliver(Delivery& delivery);
  void go_on(const Delivery& delivery);
  void finish(const Delivery& delivery, bool all);

  Homes& homes_;
  const std::shared_ptr<const MemoryUse> memory_;
  const size_t deferred_max_, posted_max_;
  std::mutex mutex_;
  Gets queue_;
  std::deque<std::pair<size_t, Reading>> readings_, unfinished_;
  size_t gets_ = 0, weight_ = 0;                  // of all that were admitted
  std::unordered_map<uint64_t, size_t> gets_of_;  // their number, by client
  std::atomic<size_t> posted_bytes_{0};           // answers that a reactor has still to publish
  std::atomic<size_t> deferred_bytes_{0};
  std::atomic<bool> stop_{false};
  WorkerPool::Job job_{[this] {
    (void)turn();
    return WorkerPool::Next::when_woken;  // also by what came meanwhile
  }};
};

}  // namespace pipit::js
