// Hooks that let Cancellation::current() stop the client call that this thread is starting. They do
// nothing if there is no current cancellation. Any thread.
#pragma once
#include <functional>
#include <memory>
#include <mutex>
#include <optional>

#include "pipit/cancellation.h"
#include "pipit/result.h"

namespace pipit {

class ClientLink;
struct RequestOrder;
struct SubscriptionState;

// `stop` runs on the thread that cancels, before the call is reported as cancelled. It must not own the call.
void on_cancel(std::function<void()> stop);
// Like on_cancel(), but `stop` runs on the client's home thread, possibly later. It does not run if
// the client's queue is full.
void on_cancel_at_home(ClientLink& link, std::function<void()> stop);
// Closes the subscription before the call is reported as cancelled.
void close_on_cancel(ClientLink& link, const std::shared_ptr<SubscriptionState>& subscription);

// Cancellation::hold() of the current call.
std::unique_lock<std::recursive_mutex> hold_cancellation();
// Ties a request to the current cancellation. After a cancel, the request is not sent or is forgotten, and its
// callback does not run, so calls that consist of requests need no other hook. Fails if the call is already cancelled.
Result<void> make_cancellable(ClientLink& link, RequestOrder& order, const char* where);

// Whether a stop was requested for the StopScope of this thread, so that its blocking calls must end.
bool is_stop_requested();

// The cancellation of one blocking call, for the StopScope of its thread. Make it a local variable, and start the call inside a
// Cancellation::Scope of cancellation().
class StoppableCall {
 public:
  StoppableCall();

  // Null if the thread has no StopScope.
  Cancellation* cancellation() const { return cancellation_.get(); }
  // Cancels the call if a stop was requested. Returns false if the call continues. The result of a sealed call is about to arrive, so
  // this thread's waits ignore the request from now on, until this object is destroyed.
  bool cancel_if_stopped();

 private:
  const std::shared_ptr<Cancellation> cancellation_;
  std::optional<StopSignal> never_stops_;
};

}  // namespace pipit
