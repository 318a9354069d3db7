// Transfers: the running backups and restores. Each has its own thread, because it blocks on the
// disk and on its client. All end when the server stops.
//
// Through this class, a transfer subscribes on the first reactor, and changes streams on the API
// worker.
#pragma once
#include <atomic>
#include <condition_variable>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "jetstream/runtime/host.h"
#include "jetstream/stream/homes.h"
#include "server/buffers/budget/memory_use.h"

namespace pipit::js {

class Transfers {
 public:
  // The reactor on which transfers subscribe and publish.
  static constexpr size_t kHome = 0;

  // `push`: runs something on the worker of the API, soon, or never if the server stops.
  using Push = std::function<void(std::function<void()>)>;
  Transfers(Homes& homes, Push push, const MemoryUse& memory)
      : homes_(homes), push_(std::move(push)), memory_(memory) {}
  ~Transfers() { stop(); }

  // [worker] True if the limit of concurrent transfers is reached.
  bool is_full();
  // [worker] Runs `work` on a new thread. Returns false if it cannot start another transfer, or the
  // server is stopping.
  bool start(std::function<void()> work);
  // [any thread] Makes all transfers fail soon, and tell their clients. Does not wait for them.
  void cancel() { is_cancelled_ = true; }
  bool is_cancelled() const { return is_cancelled_; }
  bool is_busy();  // [any thread] a transfer is running
  // [any thread except a transfer's] Stops all transfers, and joins their threads. Idempotent.
  void stop();

  // The transfers' threads call the following functions.

  // Waits a moment; false: the server stops.
  bool rest();
  // Runs `fn` on the worker, and waits for it. False: the server stops; it may still run.
  bool run_on_worker(std::function<void()> fn);
  // `receiver` gets what is published to `subject`, until it is unsubscribed. 0: the server stops.
  Host::Subscription subscribe(const std::string& subject,
                               const std::shared_ptr<Receiver>& receiver);
  void unsubscribe(Host::Subscription subscription, const std::shared_ptr<Receiver>& receiver);
  // Publishes a reply. Calls keep their order.
  void publish(std::string subject, std::string headers, std::string payload);

  Homes& homes() { return homes_; }
  const MemoryUse& memory() const { return memory_; }

 private:
  struct Running {
    std::thread thread;
    bool done = false;
  };

  Homes& homes_;
  const Push push_;
  const MemoryUse& memory_;
  std::mutex mutex_;
  std::condition_variable changed_;
  bool stopped_ = false;
  std::atomic<bool> is_cancelled_{false};
  std::list<Running> running_;
  std::vector<std::shared_ptr<Receiver>> listening_;  // a reactor may still refer to these
};

}  // namespace pipit::js
