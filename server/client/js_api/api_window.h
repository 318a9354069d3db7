// ApiWindow limits how many JetStream API requests one client has in flight.
//
// The server drops all waiting requests of an account when there are too many. A client that sends them in a loop
// would lose them, so further requests wait here, in their order. Owned by an InprocClient or JsApiClient, on its reactor.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <string>
#include <vector>

#include "pipit/result.h"
#include "server/buffers/outgoing.h"

namespace pipit {

class ApiWindow {
 public:
  struct Call {
    uint64_t number = 0;
    std::string subject, reply, body;
    std::function<void(const Result<void>&)> done = nullptr;  // kept for the caller of push()
  };
  enum class Turn : uint8_t {
    now,    // the caller sends the request
    later,  // next() will return a copy of it
    never,  // the waiting requests would take more than `max_bytes`
  };

  // `size`: the maximum number of requests in flight.
  explicit ApiWindow(size_t size) : size_(size) {}

  Turn enter(uint64_t number, const Outgoing& request, size_t max_bytes);
  // Queues a request without checking the memory limit.
  void push(Call call);
  // Call this when any request of the client was answered or abandoned.
  void leave(uint64_t number) { std::erase(open_, number); }
  size_t waiting() const { return waiting_.size(); }
  bool has_waiting() const { return !waiting_.empty(); }
  bool has_next() const { return has_waiting() && open_.size() < size_; }
  // The oldest waiting request, which counts as sent from now on. Requires: has_waiting().
  Call next();
  // How many requests have had to wait so far, and how many of them next() has returned.
  uint64_t pushed() const { return popped_ + waiting_.size(); }
  uint64_t popped() const { return popped_; }
  // The memory of the requests that wait.
  size_t bytes() const { return bytes_; }

 private:
  const size_t size_;
  std::vector<uint64_t> open_;  // numbers of requests that were sent
  std::list<Call> waiting_;
  size_t bytes_ = 0;  // of waiting_
  uint64_t popped_ = 0;
};

}  // namespace pipit
