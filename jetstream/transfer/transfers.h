// Transfers: backups on their way to clients, and from them. Each has a thread of its own, as it waits
// for the disk and for its client, and ends with the server at the latest.
//
// A transfer listens on the first reactor, and changes streams on the worker of the API; this is how it
// gets there.
#pragma once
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
  // The reactor that they listen and publish on.
  static constexpr size_t kHome = 0;

  // `push`: runs something on the worker of the API, soon, or never if the server stops.
  using Push = std::function<void(std::function<void()>)>;
  Transfers(Homes& homes, Push push, const MemoryUse& memory)
      : homes_(homes), push_(std::move(push)), memory_(memory) {}
  ~Transfers() { stop(); }

  // [worker] Too many are under way for another one.
  bool is_full();
  // [worker] Runs `work` on a thread. False: that, or the server stops.
  bool start(std::function<void()> work);
  // [any thread] Their threads end soon, and are waited for. Idempotent. [not one of them]
  void stop();

  // The rest is for their threads.

  // Waits a moment; false: the server stops.
  bool rest();
  // Runs `fn` on the worker, and waits for it. False: the server stops; it may still run.
  bool run_on_worker(std::function<void()> fn);
  // `receiver` gets what is published to `subject`, until it is unsubscribed. 0: the server stops.
  Host::Subscription subscribe(const std::string& subject,
                               const std::shared_ptr<Receiver>& receiver);
  void unsubscribe(Host::Subscription subscription, const std::shared_ptr<Receiver>& receiver);
  // Publishes an answer; in order.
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
  std::list<Running> running_;
  std::vector<std::shared_ptr<Receiver>> listening_;  // that a reactor may still know
};

}  // namespace pipit::js
