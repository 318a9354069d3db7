// Runs the queued calls of an in-process client, and the fences of flush().
#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

#include "server/broker/reactor.h"
#include "server/client/inproc_client.h"
#include "server/client/inproc_clients.h"
#include "transport/loop.h"

namespace pipit {
namespace {

// The limit for consecutive pauses for a connection that reads nothing: one second in total.
constexpr uint8_t kVainPauses = 200;

// Whether more calls are queued than steady publishing would explain.
bool has_burst(ClientLink& link) { return link.calls().bytes() > link.limits().max_pending / 16; }

}  // namespace

bool InprocClient::run_commands() {
  // Read first, so that everything published before the close is already in the queue.
  const bool close_asked = link_->close_asked();
  const InprocClients& all = InprocClients::of(reactor_);
  const bool is_stalled = all.has_overrun() && all.overrun_callbacks() < stall_end_;
  if (!is_stalled && (close_asked || !yields_to_callbacks())) take_commands(false);
  make_changes();
  if (closing_ || is_held()) return false;
  if (link_->calls().front() != nullptr) return true;
  if (!close_asked) return false;
  send_waiting_requests(true);
  close(proto::CloseReason::client_closed);
  return false;
}

// The reactor runs 512 calls in a row, but only 64 callbacks. So the messages of a burst would pile up in the inboxes, and
// leave the processor's caches before they are read. The time limit keeps slow callbacks from holding up the publisher.
bool InprocClient::yields_to_callbacks() {
  if (!in_burst_ || !InprocClients::of(reactor_).has_callbacks()) return false;
  const int64_t now_ns = net::Loop::now_ns();
  if (yields_until_ns_ == 0) yields_until_ns_ = now_ns + CallbackPace::kShortestNs;
  return now_ns < yields_until_ns_;
}

// A caller may have seen the effects of messages that are still in the mailbox. To preserve causal
// order, this counts the commands, then takes the mail, and then runs them.
void InprocClient::take_commands(bool in_call, uint64_t most) {
  CallQueue& calls = link_->calls();
  uint64_t count = std::min(calls.count(), most);
  in_burst_ = count == kCommandsInRow;
  yields_until_ns_ = 0;
  if (count > 0 || in_call) reactor_.take_mail();
  if (count == 0) return;
  // Inside a callback, running commands for a full inbox would fill it faster than the callbacks
  // empty it.
  const auto goes_on = [&] {
    return !closing_ && (in_call ? may_publish() && !awaits_full_inbox() : !is_held());
  };
  for (; count > 0 && goes_on(); --count) {
    // A subscription that was closed before a publish must not receive it. Destroying its callback
    // may also destroy the Client, which runs all commands and closes this object.
    make_changes();
    Command* const command = goes_on() ? calls.front() : nullptr;
    if (command == nullptr) break;
    const uint64_t size = command->size;
    run_command(*command);
    calls.pop();
    pass_ -= std::min(pass_, size);
    ++commands_run_;
  }
  count_buffers();
  link_->made_room();
}

bool InprocClient::is_held() const {
  if (ending_ == Ending::no) return pauses().any();
  return ending_ == Ending::patient && pauses().has_other_than(Pause::stall, Pause::full_link);
}

bool InprocClient::finish_calls(Position until, bool may_wait) {
  ending_ = may_wait ? Ending::patient : Ending::hurried;
  if (commands_run_ < until.calls) take_commands(false, until.calls - commands_run_);
  make_due();  // the program may have closed it
  return commands_run_ >= until.calls &&
         (!may_wait || (inbox_.popped() >= until.messages &&
                        priority_inbox_.popped() >= until.priority_messages));
}

void InprocClient::close_after_calls() {
  link_->end(proto::CloseReason::server_shutdown);
  link_->calls().shut();
  finish_calls(position(), false);
  close(proto::CloseReason::server_shutdown);
}

// Chooses how to pause for a slow connection. One that has stopped reading causes no pause, which
// would delay publishes to all subjects until it is disconnected. During a burst it gets
// kVainPauses, because it may only be slow: its kernel reopens the window only when much of its
// buffer is free. For a connection that still reads, the calls that are queued together share one
// pause. If its buffer is nearly full, the client pauses after each message, because a burst might
// overflow it.
void InprocClient::stall(Delivered why, const Origin& receiver) {
  if (pauses().has(Pause::stall) || (why == Delivered::behind && pass_ > 0)) return;
  const uint8_t in_vain = why == Delivered::stopped ? pauses().stalls_taken() : 0;
  if (why == Delivered::stopped && (!has_burst(*link_) || in_vain == kVainPauses)) return;
  // The pause may be over after one slow callback. Queued calls wait for a batch of callbacks, so that publishers cannot outrun it.
  if (why == Delivered::nearly_full)
    stall_end_ = InprocClients::of(reactor_).overrun_callbacks() + InprocClients::kCallbacksInRow;
  pauses().allow_stalls();
  pauses().stall();
  if (pauses().has(Pause::stall)) pause_watch_.begin_stall(receiver);
  pauses().allow_stalls(why == Delivered::stopped ? static_cast<uint8_t>(in_vain + 1) : 0);
}

// Runs the calls that the pause has held back. The rest of the turn publishes their mail and runs
// the callbacks.
void InprocClient::on_resumed() {
  pause_watch_.end_stall();
  ahead_ = 0;
  pass_ = has_burst(*link_) ? 0 : link_->calls().bytes();
  if (run_commands()) make_due();
}

void InprocClient::add_fence(std::shared_ptr<FenceEnd> done, uint64_t number, bool has_priority) {
  const uint64_t late = late_ == nullptr || late_->empty() ? 0 : late_->last_number();
  if (has_priority)
    fences_.push_front({0, 0, api_window_.pushed(), 0, std::move(done), number});
  else
    fences_.push_back({inbox_.pushed(), priority_inbox_.pushed(), api_window_.pushed(), late,
                       std::move(done), number});
  reactor_.mark_dirty(*this);
}

void InprocClient::flush() {
  if (fences_.empty() || finished_) return;
  // Earlier messages for other reactors must be visible to them before a fence completes.
  reactor_.mailbox().publish();
  while (!fences_.empty() && has_caught_up_with(fences_.front()) &&
         fences_.front().messages <= inbox_.popped() &&
         fences_.front().priority_messages <= priority_inbox_.popped() &&
         fences_.front().requests <= api_window_.popped()) {
    finish_fence(fences_.front().done.get(), fences_.front().number, Errc::ok);
    fences_.pop_front();
  }
}

Result<void> InprocClient::flush_at_home(const char* where) {
  if (auto may = check_call(where); !may.ok()) return may;
  take_commands(true, UINT64_MAX);  // flush() promises that queued calls have run
  if (closing_) return Error{Errc::closed, 0, where, "the client is closed"};
  if (!may_publish() || (full_inboxes_ > 0 && link_->calls().front() != nullptr))
    return Error{Errc::slow_consumer, 0, where, "a subscriber is far behind: try again later"};
  reactor_.mailbox().publish();
  return {};
}

}  // namespace pipit
