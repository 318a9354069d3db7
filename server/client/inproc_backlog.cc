// Backpressure between in-process clients and their publishers: see CallbackBacklog.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "protocol/to_size.h"
#include "server/broker/link_id.h"
#include "server/broker/reactor.h"
#include "server/client/inproc_client.h"
#include "server/client/inproc_clients.h"
#include "server/threads/callback_scope.h"

namespace pipit {

void InprocClient::limit_backlog() {
  const Options& options = reactor_.settings().options;
  size_t limit = to_size(options.max_pending) / 4 * 3;
  // Messages that may be dropped pass the inbox, too, and must not hold up their publishers.
  if (late_ == nullptr) limit = std::min(limit, consumer_pause_limit(reactor_));
  backlog_.set_limit(options.no_fast_producer_stall ? SIZE_MAX : limit);
}

void InprocClient::pause_publisher(const Origin& publisher) {
  if (closing_) return;
  if (std::exchange(has_filled_priority_, false))
    return void(awaiting_priority_.pause(reactor_, priority_inbox_of(origin()), publisher));
  if (!backlog_.pauses_publishers()) return void(paused_.pause(reactor_, origin(), publisher));
  if (awaiting_callbacks_.pause(reactor_, origin(), publisher)) stats_.count_stall();
  Endpoint* const source = publisher.cid != 0 && publisher.reactor == reactor_.index()
                               ? reactor_.find(publisher)
                               : nullptr;
  // A program with `on_error` handles dropped messages, so other clients need not wait for it.
  if (source != nullptr && !source->pauses().any() && !link_->has_on_error())
    has_unpaused_publisher_ = true;
  if (backlog_.is_full() || has_unpaused_publisher_) list_as_full();
}

bool InprocClient::has_room_for_history(const router::SubRef& ref, size_t bytes) {
  const SubscriptionState* const state = ref.sub < states_.size() ? states_[ref.sub] : nullptr;
  ClientInbox& inbox = state == nullptr ? inbox_ : route(*state, {});
  if (inbox.history_bytes > 0 && inbox.history_bytes + bytes > ServedSubscriptions::kWindow)
    inbox.is_history_paused = true;
  if (inbox.is_history_paused) served().await_room();
  return !inbox.is_history_paused;
}

void InprocClient::list_as_full() {
  if (!std::exchange(is_listed_as_full_, true)) InprocClients::of(reactor_).add_full(*this);
}

// Progress is measured in processed bytes, because the callbacks may refill the inbox.
void InprocClient::work_off_backlog() {
  const auto most = to_size(reactor_.settings().options.max_pending);
  const uint64_t until = backlog_.charged_bytes() + backlog_.excess(unasked_bytes());
  while (backlog_.is_full() && backlog_.charged_bytes() < until && !inbox_.empty() && !closing_) {
    const bool has_room = unasked_bytes() <= most;
    if (is_out_of_time()) {
      if (has_room) break;
      backlog_.give_up();
      check_backlog();
      break;
    }
    // The reader of a feed may run on this thread, between two turns.
    if (has_room && inbox_.front().sub->behind.load(std::memory_order_relaxed)) break;
    if (slice_.is_over()) {
      if (backlog_.has_headroom(unasked_bytes())) break;
      slice_.reset();
    }
    if (run_callbacks(InprocClients::kCallbacksInRow) == 0) break;
  }
  // A stream that republishes cannot pause. Only a longer turn slows its publishers down, so these callbacks ignore the slice.
  size_t left = std::exchange(has_unpaused_publisher_, false) ? InprocClients::kStepsPerTurn : 0;
  while (left > 0 && backlog_.pauses_publishers() && !inbox_.empty() && !closing_ &&
         !inbox_.front().sub->behind.load(std::memory_order_relaxed)) {
    slice_.reset();
    const size_t steps = run_callbacks(std::min(left, InprocClients::kCallbacksInRow));
    if (steps == 0) break;
    left -= std::min(steps, left);
  }
  is_listed_as_full_ = false;
  if (backlog_.is_full()) list_as_full();
}

void InprocClient::check_backlog() {
  backlog_.update(unasked_bytes());
  if (!backlog_.pauses_publishers()) awaiting_callbacks_.resume_all(reactor_, origin());
}

void InprocClient::wait_for_link(const Origin& receiver) {
  pause_watch_.begin_wait(receiver);
  if ((receiver.cid & kOfLink) != 0) return Endpoint::wait_for_link(receiver);
  ++reactor_.counters().stalled_clients;
  ++full_inboxes_;
  awaited_.push_back(receiver);
  awaited_.back().cid &= ~kOfPriorityInbox;
  pauses().pause(Pause::full_inbox);
}

void InprocClient::link_has_room(const Origin& receiver) {
  pause_watch_.end_wait(receiver);
  if ((receiver.cid & kOfLink) != 0) return Endpoint::link_has_room(receiver);
  ahead_ = 0;
  if (const auto found =
          std::ranges::find(awaited_, receiver.cid & ~kOfPriorityInbox, &Origin::cid);
      found != awaited_.end())
    awaited_.erase(found);
  if (--full_inboxes_ == 0) return pauses().resume(Pause::full_inbox);
  // The pause may never end: callbacks can fill an inbox again before this call arrives. So the queued calls get their share now.
  const uint32_t awaited = std::exchange(full_inboxes_, 0);
  take_commands(true, UINT64_MAX);
  full_inboxes_ += awaited;
}

size_t InprocClient::excess_of_awaited() const {
  size_t most = 0;
  for (const Origin& each : awaited_) {
    if (each.reactor != reactor_.index()) return SIZE_MAX;
    const Endpoint* const found = reactor_.find(each);
    if (found == nullptr) continue;
    if (found->way() != kInProcess) return SIZE_MAX;
    const auto& receiver = static_cast<const InprocClient&>(*found);
    const size_t pending = receiver.unasked_bytes(), limit = receiver.backlog_.limit();
    most = std::max(most, std::max(receiver.priority_inbox_.bytes(), limit) - limit);
    if (!receiver.backlog_.is_full()) continue;
    most = std::max<size_t>(most, pending > limit ? pending - limit : 1);
  }
  return most;
}

// Callbacks keep running while their client is paused. Otherwise two clients that publish to each
// other would deadlock.
bool InprocClient::may_publish_ahead() const {
  if (pauses().has_other_than(Pause::congestion, Pause::full_inbox)) return false;
  const size_t most = link_->limits().max_pending;
  if (!pauses().has(Pause::full_inbox)) return ahead_ <= most;
  // While the program publishes outside a callback, the reactor cannot run callbacks, so the
  // allowance is smaller.
  const size_t allowed =
      std::min(CallbackScope::here() ? most : most / 4, reactor_.memory().stall_size());
  // A pause may span many time slices, during which the subscribers consume what was published beyond it.
  return ahead_ <= allowed || (!pauses().has(Pause::congestion) && excess_of_awaited() <= allowed);
}

}  // namespace pipit
