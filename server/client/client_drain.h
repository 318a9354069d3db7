// ClientDrain: the steps of one Client::drain(). It waits for the server, unsubscribes, waits for the queued callbacks and the
// calls of their handlers, and flushes. If there are UnfinishedReads, it then waits for them, and flushes their answers.
//
// The steps run on the client's home thread. The link's pending calls own this object.
#pragma once
#include <atomic>
#include <chrono>
#include <cstddef>
#include <memory>
#include <thread>

#include "server/client/client_link.h"

namespace pipit {

class ClientDrain : public std::enable_shared_from_this<ClientDrain> {
 public:
  static constexpr const char* kCall = "Client::drain";

  // Construct it on the thread that calls Client::drain().
  ClientDrain(ClientLink& link, std::chrono::milliseconds timeout)
      : link_(link), deadline_(std::chrono::steady_clock::now() + bounded(timeout)) {}

  // [any thread] Calls `then` once, unless it returns an error.
  Result<void> start(OnResult<void>::Function then);
  // [any thread] The result of a drain that ends with `last`. A timeout is no error if only UnfinishedReads were left.
  Result<void> outcome(Result<void> last) const;

 private:
  using Step = void (ClientDrain::*)();

  void unsubscribe();
  void begin_drains();
  void await_drains();
  void on_drained(Result<void> drained);
  void await_handlers();
  void await_readers();
  void succeed() { finish({}); }
  void finish(Result<void> result);
  // The completion callback of a flush that `next` follows.
  OnResult<void>::Function continuing(Step next);
  // Repeats the step `if_full` while the outgoing queue has no room for the flush.
  void flush_then(Step next, Step if_full = &ClientDrain::await_handlers);
  // Repeats `step` after a moment, or ends the drain at its deadline.
  void retry(Step step);

  ClientLink& link_;
  const std::chrono::steady_clock::time_point deadline_;
  const std::thread::id caller_ = std::this_thread::get_id();
  OnResult<void>::Function then_;
  size_t draining_ = 1;  // subscriptions, plus one until await_drains()
  Result<void> drained_;
  std::atomic<bool> awaits_only_readers_{false};
};

}  // namespace pipit
