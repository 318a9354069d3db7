#include "server/client/client_home.h"

#include <utility>

#include "pipit/feed.h"
#include "server/client/pending_request.h"
#include "server/client/priority_scope.h"

namespace pipit {
namespace {

// A lower bound for what the message adds to Inbox::bytes().
size_t size_of_entry(size_t body_size) { return sizeof(Inbox::Entry) + body_size; }

}  // namespace

ClientHome::ClientHome(std::shared_ptr<ClientLink> link, net::TimerHeap& timers, ChunkPool& chunks)
    : link_(std::move(link)), timers_(timers), chunks_(chunks) {}

ClientHome::~ClientHome() = default;

void ClientHome::push(ClientInbox& inbox, SubscriptionState& state, const proto::Message& message,
                      bool with_headers, const net::SlabRef& slab) {
  if (&inbox == &priority_inbox_) priority_positions_.push_back(inbox_.pushed());
  inbox.push(state, message, with_headers, slab, chunks_);
  if (size_t* const asked = inbox.asked_bytes(state, message.reply))
    *asked += size_of_entry(message.body().size() + (with_headers ? message.header_size : 0));
  ++state.waiting;
}

// At its memory_limit the server closes clients to free buffers, so the program's queues must not hold any of them.
bool ClientHome::may_pin(const Inbox::Entry& entry) const {
  if (!entry.sub->retains.load(std::memory_order_relaxed)) return true;
  if (has_memory_limit_ && entry.slab.get()->home != nullptr) return false;
  return entry.headers.size() + entry.payload.size() >= size_t{entry.slab.capacity()} / 8 * 7;
}

void ClientHome::run_callback(Inbox::Entry& entry) {
  SubscriptionState& state = *entry.sub;
  const auto drop = [&] {
    if (state.own.gives_back) give_back(entry.reply);
  };
  if (state.closed.load(std::memory_order_relaxed)) return drop();
  // More messages than close_after() allows may have been queued before it was called.
  const uint64_t max = state.max.load(std::memory_order_relaxed);
  if (max > 0 && state.called >= max) return;
  if (running_ != &state) {
    running_ = &state;
    link_->set_running(&state);
  }
  if (state.closed.load(std::memory_order_seq_cst) || link_->closed())  // I2 of ClientLink
    return drop();
  MessageView view;
  view.subject = entry.subject;
  view.reply = entry.reply;
  view.headers = entry.headers;
  view.payload = entry.payload;
  if (entry.slab && may_pin(entry)) view.slab_ = entry.slab.get();
  ++state.called;
  link_->may_answer(entry.reply);
  link_->in_handler = state.acts_for_handler();
  link_->call_program([&] { state.on_message.get()(view); });
  link_->in_handler = false;
}

Message ClientHome::retain_request(const MessageView& request) {
  net::SlabRef& token = running_->request_token;
  if (!token) token = net::make_slab(0);
  Message kept = request.retain();
  if (request.slab_ == nullptr) {  // the copy has a slab of its own
    static_cast<net::Slab*>(kept->slab_)->foreign = {
        [](void* shared) { net::SlabRef(static_cast<net::Slab*>(shared)).reset(); },
        token.share().detach()};
    return kept;
  }
  using Held = std::pair<Message, net::SlabRef>;
  MessageView view = *kept;
  const net::SlabRef owner = net::make_slab(0, {[](void* held) { delete static_cast<Held*>(held); },
                                                new Held(std::move(kept), token.share())});
  view.slab_ = owner.get();
  return view.retain();
}

void ClientHome::run_priority(uint64_t through) {
  while (priority_inbox_.popped() < through && !link_->closed()) {
    {
      Inbox::Entry& entry = priority_inbox_.front();
      const PriorityScope priority(entry.sub->has_priority || entry.sub->own.takes_replies);
      run_callback(entry);
    }
    pop(priority_inbox_);
  }
}

void ClientHome::pop(ClientInbox& inbox) {
  if (&inbox == &priority_inbox_) priority_positions_.pop_front();
  const Inbox::Entry& entry = inbox.front();
  SubscriptionState& state = *entry.sub;
  if (size_t* const asked = inbox.asked_bytes(state, entry.reply))
    *asked -= size_of_entry(entry.headers.size() + entry.payload.size());
  inbox.pop(chunks_);
  done_with(state);
}

void ClientHome::drop_inbox() {
  for (ClientInbox* const inbox : {&priority_inbox_, &inbox_})
    while (!inbox->empty()) {
      if (inbox->front().sub->own.gives_back) give_back(inbox->front().reply);
      pop(*inbox);
    }
}

// Called after one of the subscription's messages has left an inbox.
void ClientHome::done_with(SubscriptionState& state) {
  if (--state.waiting > 0) return;
  state.is_dropping = false;
  if (state.live) return;
  drained(state);
  retire(state);
}

void ClientHome::retire(SubscriptionState& state) {
  // The readers of a closed client get its error from the link.
  if (state.own.sync_queue != nullptr && !is_closing()) {
    constexpr const char* kWhere = "SyncSubscription::next";
    state.own.sync_queue->end(
        state.drains || state.closed
            ? Error{Errc::closed, 0, kWhere, "the subscription has ended"}
            : Error{Errc::denied, 0, kWhere, "the server has refused or removed the subscription"});
    link_->reads.add_queue(state);
    link_->tell([] {});
  }
  state.self.reset();
}

void ClientHome::count_dropped_for(const SubscriptionState& state) {
  link_->dropped.fetch_add(1, std::memory_order_relaxed);
  if (state.own.sync_queue == nullptr) return;
  state.own.sync_queue->note_dropped();
  link_->tell([] {});
}

void ClientHome::begin_drain(SubscriptionState& state, RequestOrder order) {
  state.drain_number = order.number;
  call_later(std::move(order));
  state.drains.store(true, std::memory_order_release);
}

void ClientHome::drained(SubscriptionState& state) {
  if (state.waiting > 0 || state.drain_number == 0 || is_closing()) return;
  const bool closed = state.closed.load(std::memory_order_relaxed);
  if (state.busy && !closed) return;
  const uint64_t number = std::exchange(state.drain_number, 0);
  call_soon(state.on_gone);
  if (closed)
    settle(number, Errc::closed, "the subscription was closed");
  else
    settle(number, Errc::ok, "");
}

void ClientHome::make_changes() {
  for (const auto& state : link_->take_changes()) change(*state);
}

void ClientHome::run_command(Command& command) {
  Command::Other* const other = command.other.get();
  if (other == nullptr) return send_command(command);
  if (const auto& state = other->subscribe; state != nullptr) {
    if (!state->is_posted) return subscribe(state);
    state->self = state;
    push(inbox_, *state, {}, false, {});
    return make_due();
  }
  if (other->fence != nullptr) return add_fence(std::move(other->fence), 0, false);
  if (other->api_request != 0) return send_to_api(command, other->api_request);
  RequestOrder& order = *other->request;
  switch (order.kind) {
    case RequestOrder::Kind::request:
      return send_request(command);
    case RequestOrder::Kind::timer:
      return call_later(std::move(order));
    case RequestOrder::Kind::flush:
      add_fence(nullptr, order.number, order.has_priority());
      return call_later(std::move(order));
    case RequestOrder::Kind::drain:
      begin_drain(*other->drain, std::move(order));
      return change(*other->drain);
  }
}

void ClientHome::end_callbacks() {
  if (std::exchange(running_, nullptr) != nullptr) link_->set_running(nullptr);
}

void ClientHome::call_soon(const std::function<void()>& call, SubscriptionState* of) {
  if (!call || is_closing()) return;
  Client::OnReply on_time = [call](const Result<MessageView>& over) {
    if (over.error().code == Errc::timeout) call();
  };
  RequestOrder order{RequestOrder::Kind::timer, link_->next_number(), {}, std::move(on_time)};
  if (of != nullptr) order.timer_of = of->weak_from_this();
  call_later(std::move(order));
}

void ClientHome::has_ended(SubscriptionState& state) {
  state.live = false;
  if (&state == replies_) replies_ = nullptr;  // the user lacks permission for it
  link_->uncount(state);
  call_soon(state.own.on_removed);
  if (state.drain_number == 0) call_soon(state.on_gone);
  drained(state);
  if (state.waiting == 0) retire(state);
}

}  // namespace pipit
