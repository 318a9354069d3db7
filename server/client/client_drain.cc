#include "server/client/client_drain.h"

#include <chrono>
#include <cstddef>
#include <memory>
#include <utility>

#include "server/client/client_home.h"
#include "server/client/client_link.h"
#include "server/client/priority_scope.h"

namespace pipit {
namespace {

// A drain polls at this interval. Counting pending calls instead would add overhead to every
// request.
constexpr std::chrono::milliseconds kDrainLook{2};

// A call in progress keeps its subscription, except a fetch that no handler started: it must take no more messages.
bool is_drained_with_client(const SubscriptionState& state) {
  const SubscriptionState::Own& own = state.own;
  return !own.takes_replies && (!own.of_call || (own.gives_back && !state.of_handler));
}

}  // namespace

// The first flush lets the subscriptions get what this client has published before. It overtakes the queued callbacks,
// because new messages and jobs keep arriving until it ends.
Result<void> ClientDrain::start(OnResult<void>::Function then) {
  then_ = std::move(then);
  const PriorityScope priority(true);
  return link_.flush(time_until(deadline_), continuing(&ClientDrain::unsubscribe));
}

void ClientDrain::unsubscribe() {
  begin_drains();
  flush_then(&ClientDrain::await_drains, &ClientDrain::unsubscribe);
}

void ClientDrain::begin_drains() {
  const auto then = [self = shared_from_this()](Result<void> drained) {
    self->on_drained(std::move(drained));
  };
  if (link_.client != nullptr)
    for (const auto& state : link_.client->live_subscriptions())
      if (is_drained_with_client(*state) && link_.drain(state, time_until(deadline_), then).ok())
        ++draining_;
}

void ClientDrain::await_drains() {
  begin_drains();  // the queued callbacks may have subscribed
  on_drained({});
}

void ClientDrain::on_drained(Result<void> drained) {
  if (!drained.ok() && drained.error().code == Errc::timeout) drained_ = std::move(drained);
  if (--draining_ > 0) return;
  if (!drained_.ok()) return finish(drained_);
  await_handlers();
}

void ClientDrain::await_handlers() {
  if (link_.client != nullptr && link_.client->has_calls_of_handlers())
    return retry(&ClientDrain::await_handlers);
  flush_then(link_.reads.any(caller_) ? &ClientDrain::await_readers : &ClientDrain::succeed);
}

void ClientDrain::await_readers() {
  awaits_only_readers_ = true;
  if (link_.reads.any(caller_)) return retry(&ClientDrain::await_readers);
  awaits_only_readers_ = false;
  flush_then(&ClientDrain::succeed);
}

void ClientDrain::finish(Result<void> result) { then_(outcome(std::move(result))); }

// Closing a connected client still sends the answers that were published since the last flush.
Result<void> ClientDrain::outcome(Result<void> last) const {
  if (last.ok()) return {};
  Error error = last.take_error();
  if (error.code == Errc::timeout && awaits_only_readers_ && link_.is_connected()) return {};
  error.where = kCall;
  return error;
}

OnResult<void>::Function ClientDrain::continuing(Step next) {
  return [self = shared_from_this(), next](Result<void> flushed) {
    const PriorityScope priority(false);
    if (!flushed.ok()) return self->finish(std::move(flushed));
    (*self.*next)();
  };
}

void ClientDrain::flush_then(Step next, Step if_full) {
  auto begun = link_.flush(time_until(deadline_), continuing(next));
  if (begun.ok()) return;
  // Handlers may have filled the outgoing queue, and the home cannot wait for room.
  if (begun.error().code == Errc::slow_consumer) return retry(if_full);
  finish(std::move(begun));
}

void ClientDrain::retry(Step step) {
  if (std::chrono::steady_clock::now() >= deadline_)
    return finish(Error{Errc::timeout, 0, kCall,
                        "timed out waiting for the calls that message handlers started"});
  auto begun = link_.start_timer(
      link_.next_number(), kDrainLook,
      [self = shared_from_this(), step](const Error&) { (*self.*step)(); }, kCall);
  if (!begun.ok()) finish(std::move(begun));
}

void ClientLink::set_busy(SubscriptionState& state, bool busy) {
  if (std::exchange(state.busy, busy) && !busy && !state.live && client != nullptr)
    client->change(state);
}

}  // namespace pipit
