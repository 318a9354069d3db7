// The calls of a client in the process that come through its queue, and the fences of flush().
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

// Pauses in a row for connections that take nothing: a second of them.
constexpr uint8_t kVainPauses = 200;

// Do more commands wait than a program brings that publishes at a steady rate?
bool has_burst(ClientLink& link) { return link.calls().bytes() > link.limits().max_pending / 16; }

}  // namespace

bool InprocClient::run_commands() {
  // Asked first: what was published before it was closed is in the ring then.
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

// Who asked for them may have seen effects of messages that still wait in the mailbox, so that comes
// between looking how many there are and running them.
void InprocClient::take_commands(bool in_call, uint64_t most) {
  CallQueue& calls = link_->calls();
  uint64_t count = std::min(calls.count(), most);
  in_burst_ = count == kCommandsInRow;
  yields_until_ns_ = 0;
  if (count > 0 || in_call) reactor_.take_mail();
  if (count == 0) return;
  // A callback that ran them for a full inbox would add more to it than it takes.
  const auto goes_on = [&] {
    return !closing_ && (in_call ? may_publish() && !awaits_full_inbox() : !is_held());
  };
  for (; count > 0 && goes_on(); --count) {
    // A subscription closed before a publish gets nothing of it. With the callback of a subscription this client may
    // go, too, which takes all commands and closes it.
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

bool InprocClient::ignores_pauses() const {
  return ending_ == Ending::hurried ||
         (ending_ == Ending::patient && !pauses().has_other_than(Pause::stall, Pause::full_link));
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

// A connection that has stopped reading would have every publish wait, to all subjects, until it is cut: it
// gets no pause. In a burst it gets kVainPauses, for it may only be slow: its kernel asks for more once much
// of its buffer is free. One that still reads gets pauses, and calls that wait at the same time share one.
// With little room left it gets one after each message, as a burst might be larger than that room.
void InprocClient::stall(Delivered why) {
  if (pauses().has(Pause::stall) || (why == Delivered::behind && pass_ > 0)) return;
  const uint8_t in_vain = why == Delivered::stopped ? pauses().stalls_taken() : 0;
  if (why == Delivered::stopped && (!has_burst(*link_) || in_vain == kVainPauses)) return;
  // The pause may be over after one slow callback. Queued calls wait for a batch of callbacks, so that publishers cannot outrun it.
  if (why == Delivered::nearly_full)
    stall_end_ = InprocClients::of(reactor_).overrun_callbacks() + InprocClients::kCallbacksInRow;
  pauses().allow_stalls();
  pauses().stall();
  pauses().allow_stalls(why == Delivered::stopped ? static_cast<uint8_t>(in_vain + 1) : 0);
}

// What they hold back is published and what waits for them called by what runs next anyway.
void InprocClient::on_resumed() {
  ahead_ = 0;
  pass_ = has_burst(*link_) ? 0 : link_->calls().bytes();
  if (run_commands()) make_due();
}

void InprocClient::add_fence(std::shared_ptr<FenceEnd> done, uint64_t number) {
  const uint64_t late = late_ == nullptr || late_->empty() ? 0 : late_->last_number();
  fences_.push_back({inbox_.pushed(), priority_inbox_.pushed(), api_window_.pushed(), late,
                     std::move(done), number});
  reactor_.mark_dirty(*this);
}

void InprocClient::flush() {
  if (fences_.empty() || finished_) return;
  // What came before a fence and goes to others must be on its way by then.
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
  take_commands(true, UINT64_MAX);  // it promises that they are done
  if (closing_) return Error{Errc::closed, 0, where, "the client is closed"};
  if (!may_publish() || (full_inboxes_ > 0 && link_->calls().front() != nullptr))
    return Error{Errc::slow_consumer, 0, where, "a subscriber is far behind: try again later"};
  reactor_.mailbox().publish();
  return {};
}

}  // namespace pipit
