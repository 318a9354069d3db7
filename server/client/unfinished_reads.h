// UnfinishedReads: the messages that a client has passed to threads of the program, and that Client::drain() gives time to answer.
// These are the queues of synchronous subscriptions that have ended, the requests that their readers still hold, and the open
// requests of services.
#pragma once
#include <atomic>
#include <cstddef>
#include <memory>
#include <thread>
#include <vector>

namespace pipit {

struct SubscriptionState;

class UnfinishedReads {
 public:
  // [home] Call this when a synchronous subscription has received its last message.
  void add_queue(SubscriptionState& state);
  // [any thread]
  void open_request() { ++requests_; }
  void finish_request() { --requests_; }
  // [home] Ignores the queues that nobody has read, and those that `drainer`, the caller of drain(), has read last.
  bool any(std::thread::id drainer) const;

 private:
  std::vector<std::weak_ptr<SubscriptionState>> queues_;
  std::atomic<size_t> requests_{0};
};

}  // namespace pipit
