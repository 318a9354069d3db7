// The steps of Client::drain(): flush, drain the subscriptions, wait for the calls of their handlers, flush.
#include <chrono>
#include <cstddef>
#include <memory>
#include <utility>

#include "server/client/client_home.h"
#include "server/client/client_link.h"

namespace pipit {
namespace {

constexpr const char* kDrainAllCall = "Client::drain";
// Counting the calls instead would cost each request something.
constexpr std::chrono::milliseconds kDrainLook{2};

// A call needs its subscription to finish. But a fetch that no handler waits for must take no further messages.
bool is_drained_with_client(const SubscriptionState& state) {
  const SubscriptionState::Own& own = state.own;
  return !own.takes_replies && (!own.of_call || (own.gives_back && !state.of_handler));
}

}  // namespace

Result<void> ClientLink::drain_all(std::chrono::milliseconds timeout,
                                   OnResult<void>::Function then) {
  struct Drain {
    OnResult<void>::Function then;
    size_t left = 1;
    Result<void> result = {};
  };
  const auto deadline = Clock::now() + bounded(timeout);
  const auto all = std::make_shared<Drain>(Drain{std::move(then)});
  const auto finish = [all](Result<void> flushed) {
    if (all->result.ok() && flushed.ok()) return all->then({});
    Error error = (all->result.ok() ? flushed : all->result).take_error();
    error.where = kDrainAllCall;
    all->then(std::move(error));
  };
  // The link runs these callbacks, so it is there.
  const auto step = [this, all, deadline, finish](Result<void> drained) {
    if (!drained.ok() && drained.error().code == Errc::timeout) all->result = std::move(drained);
    if (--all->left == 0) end_drain(deadline, finish);
  };
  // The first flush lets the subscriptions get what this client has published before.
  return flush(timeout, [this, all, deadline, step, finish](Result<void> flushed) {
    if (!flushed.ok()) return finish(std::move(flushed));
    if (client != nullptr)
      for (const auto& state : client->live_subscriptions())
        if (is_drained_with_client(*state) && drain(state, time_until(deadline), step).ok())
          ++all->left;
    step({});
  });
}

void ClientLink::end_drain(Clock::time_point deadline, const OnResult<void>::Function& then) {
  Result<void> begun;
  if (client == nullptr || !client->has_calls_of_handlers())
    begun = flush(time_until(deadline), then);
  else if (Clock::now() >= deadline)
    begun = Error{Errc::timeout, 0, kDrainAllCall, "calls of handlers did not finish in time"};
  else
    begun = start_timer(
        next_number(), kDrainLook,
        [this, deadline, then](const Error&) { end_drain(deadline, then); }, kDrainAllCall);
  if (!begun.ok()) then(std::move(begun));
}

void ClientLink::set_busy(SubscriptionState& state, bool busy) {
  if (std::exchange(state.busy, busy) && !busy && !state.live && client != nullptr)
    client->change(state);
}

}  // namespace pipit
