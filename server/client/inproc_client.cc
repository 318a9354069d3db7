#include "server/client/inproc_client.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <utility>

#include "pipit_config.h"
#include "protocol/headers.h"
#include "protocol/jetstream/ack_subject.h"
#include "protocol/to_size.h"
#include "protocol/writer.h"
#include "server/auth/login.h"
#include "server/auth/logins.h"
#include "server/broker/broker.h"
#include "server/broker/publishing.h"
#include "server/broker/reactor.h"
#include "server/client/inproc_clients.h"
#include "server/threads/callback_scope.h"
#include "transport/loop.h"

namespace pipit {
namespace {

// Pauses in a row for connections that take nothing: a second of them.
constexpr uint8_t kVainPauses = 200;

constexpr const char* kWindowIsFull = "too many requests wait for JetStream: try again later";

constexpr const char* kReplyDropped =
    "the reply was dropped: more than max_pending bytes of replies wait for their callbacks";

// At most what the message adds to Inbox::bytes().
size_t size_of_entry(size_t body_size) { return sizeof(Inbox::Entry) + body_size; }

// Do more commands wait than a program brings that publishes at a steady rate?
bool has_burst(ClientLink& link) { return link.calls().bytes() > link.limits().max_pending / 16; }

}  // namespace

// One request that waits for its reply.
struct InprocClient::Request final : net::Timer {
  Request(InprocClient& of, RequestOrder given) : owner(of), order(std::move(given)) {}
  ~Request() override { owner.reactor_.timers().cancel(*this); }
  // A reply that came in time may still wait for its callback, and who answers on this reactor for
  // its own: they have another turn.
  void on_timer(int64_t now_ns) override {
    if (refusal != Errc::ok) return owner.give_up(order.number, refusal, why);
    const bool first = !std::exchange(late, true);
    if (!first && last == 0) last = owner.inbox_.pushed();
    if (first || owner.inbox_.popped() < last)
      owner.reactor_.timers().arm(*this, now_ns);
    else if (dropped)
      owner.give_up(order.number, Errc::slow_consumer, kReplyDropped);
    else
      owner.give_up(order.number, Errc::timeout, "no reply in time");
  }

  // It fails once the inbox has shown that no other reply came before this one.
  void drop_reply() {
    dropped = true;
    owner.reactor_.timers().arm(*this, owner.reactor_.now_ns());
  }

  // There can be no reply. Its callback is told between messages, as any is.
  void refuse(Errc code, const char* text) {
    refusal = code;
    why = text;
    owner.reactor_.timers().arm(*this, owner.reactor_.now_ns());
  }

  InprocClient& owner;
  RequestOrder order;
  Errc refusal = Errc::ok;
  const char* why = nullptr;  // of the refusal
  bool late = false, dropped = false;
  uint64_t last = 0;  // of the inbox that may be its reply
};

InprocClient::InprocClient(Reactor& reactor, uint32_t slot, std::shared_ptr<ClientLink> link)
    : Endpoint(reactor, slot, link->identity().cid, kInProcess), link_(std::move(link)) {
  const ClientOptions& options = link_->identity().options;
  wants_.echo = options.echo;
  wants_.headers = wants_.no_responders = link_->limits().headers;
  details().name = options.name;
  details().lang = "C++";
  details().user = options.user;
  if (!options.slow_consumer.empty()) {
    late_ = std::make_unique<ConflationQueue>();
    late_->change_rules(options.slow_consumer, link_->limits().max_pending);
  }
  be_counted();
  take_rights();
  account_->admitted.fetch_add(1, std::memory_order_relaxed);
  admitted_to_ = account_;
  link_->client = this;
  if (broker_.log.debug()) say(LogLevel::debug, "Client connection created");
  note(ConnectionEvent::Kind::connected);
  accepted_ = true;
  note(ConnectionEvent::Kind::authenticated);
  if (const auto& grant = link_->identity().grant; grant != nullptr && grant->expires_ns != 0) {
    const int64_t left_ns = grant->expires_ns - net::Loop::unix_ns();
    reactor_.timers().arm(expiry_timer_, reactor_.after(std::max<int64_t>(left_ns, 0)));
  }
}

InprocClient::~InprocClient() {
  reactor_.timers().cancel(expiry_timer_);
  // Of a reactor that is abandoned: it did not get to end().
  if (link_->client == this) {
    drop_subscriptions();
    link_->client = nullptr;
    link_->end(proto::CloseReason::server_shutdown);
  }
  finished_ = true;  // nothing can be published any more
  drop_inbox();
  if (charged_bytes != 0) reactor_.memory().charge(*this, 0);
}

// The inbox and the messages of calls lie in slabs, which are counted there.
void InprocClient::count_buffers() {
  if (!reactor_.memory().has_limit()) return;
  reactor_.memory().charge(*this, (late_ == nullptr ? 0 : late_->bytes()) + api_window_.bytes() +
                                      to_size(link_->calls().count()) * sizeof(Command));
}

Credentials InprocClient::credentials() const {
  const ClientOptions& options = link_->identity().options;
  return {options.user, options.password, options.token};
}

void InprocClient::take_rights() {
  if (const auto& grant = link_->identity().grant; grant != nullptr) {
    details().user = grant->user;
    details().identity = grant->identity;
    details().issued_ns = grant->issued_ns;
    details().sender = grant->sender;
    enter(grant->account);
    (void)set_rights(grant->rights);
    return;
  }
  if (nobody(credentials())) return enter(link_->identity().options.account);
  Login now = reactor_.settings().login(kInProcess, credentials());
  if (!now.known) {  // any more
    Permissions nothing;
    nothing.publish.deny = nothing.subscribe.deny = {">"};
    now.rights = std::make_shared<PermissionSet>(nothing);
  }
  details().identity = now.identity;
  details().sender = now.sender;
  const ClientNames names{now.user, {}};
  now.rights = broker_.permission_sets->for_client(now.rights, &names);
  enter(now.account);
  link_->set_rights(now.rights);
  for (const std::string& error : set_rights(std::move(now.rights))) say(LogLevel::error, error);
}

void InprocClient::on_settings(const Settings& before) {
  const Credentials given = credentials();
  if (nobody(given) || reactor_.settings().login_version == before.login_version) return;
  if (const auto& grant = link_->identity().grant; grant != nullptr) {
    const bool holds = broker_.has_account(account().name) &&
                       (grant->proof == nullptr || grant->proof->holds_with(reactor_.settings()));
    // The program connects again, and the token is judged by the new settings.
    if (!holds) close(proto::CloseReason::client_closed);
    return;
  }
  const Login now = reactor_.settings().login(kInProcess, given);
  if (!now.known) return turn_away();
  if (&broker_.accounts.get(now.account) != account_)
    return close(proto::CloseReason::client_closed);
  take_rights();
  if (now.secret && now.secret != before.login(kInProcess, given).secret)
    Logins::of(broker_).check_again(*this, *now.secret, given);
}

size_t* InprocClient::asked_bytes(const SubscriptionState& state, std::string_view reply) {
  if (state.own.takes_replies) return &reply_bytes_;
  const bool pulls = state.own.gives_back || state.own.on_removed;
  return pulls && reply.starts_with(js::kAckPrefix) ? &pulled_bytes_ : nullptr;
}

size_t InprocClient::pause_limit() const {
  return std::min(consumer_pause_limit(reactor_), to_size(reactor_.settings().options.max_pending));
}

void InprocClient::pop_inbox() {
  const Inbox::Entry& entry = inbox_.front();
  SubscriptionState& state = *entry.sub;
  if (size_t* const asked = asked_bytes(state, entry.reply))
    *asked -= size_of_entry(entry.headers.size() + entry.payload.size());
  inbox_.pop(reactor_.chunks());
  done_with(state);
}

void InprocClient::drop_inbox() {
  while (!inbox_.empty()) {
    if (inbox_.front().sub->own.gives_back) give_back(inbox_.front().reply);
    pop_inbox();
  }
}

bool InprocClient::may_call() const { return !reactor_.delivery().busy(); }

Result<void> InprocClient::check_call(const char* where) {
  if (!may_call()) return Error{Errc::invalid_argument, 0, where, "called from the log callback"};
  reactor_.enter();
  return {};
}

Result<void> InprocClient::publish(const Outgoing& out, const char* where) {
  if (auto may = check_call(where); !may.ok()) return may;
  take_commands(true);  // what was asked elsewhere came first
  if (closing_) return Error{Errc::closed, 0, where, "the client is closed"};
  if (!may_publish())
    return Error{Errc::slow_consumer, 0, where, "a subscriber is far behind: try again later"};
  if (link_->calls().front() != nullptr) {
    InprocClients::of(reactor_).make_due(*this);
    return link_->publish_later(out, where);
  }
  ComposeArea& area = reactor_.compose_area();
  const Composed composed = compose(out, area, false);
  send(composed.message, composed.own ? composed.own : area.slab());
  return {};
}

bool InprocClient::may_publish() const {
  return !held() || (holds_ == kHoldCongested && ahead_ <= link_->limits().max_pending);
}

void InprocClient::send(const proto::Message& message, const net::SlabRef& slab) {
  if (held()) ahead_ += Inbox::cost(message);
  last_activity_ns_ = reactor_.now_ns();
  count_in(message.header_size + message.body().size(), account_traffic());
  Endpoint::publish(*this, message, slab);
}

void InprocClient::refuse_publish(const proto::Message& message, bool by_rights) {
  say(LogLevel::error, by_rights ? proto::err::publish_violation(message.subject)
                                 : refusal(message.subject, message.reply));
}

void InprocClient::subscribe(const std::shared_ptr<SubscriptionState>& state) {
  const std::string sid = std::to_string(next_sid_++);
  if (state->closed.load(std::memory_order_relaxed) ||
      !Endpoint::subscribe(state->subject, state->queue, sid).empty())
    return link_->uncount(*state);
  const SubscriptionRecord& record = *subscriptions_.find(sid);
  state->slot = record.slot;
  state->generation = record.generation;
  state->live = true;
  state->self = state;
  if (states_.size() <= record.slot) states_.resize(record.slot + 1);
  states_[record.slot] = state.get();
  change(*state);
}

void InprocClient::change(SubscriptionState& state) {
  reactor_.enter();
  if (late_ != nullptr && state.live && !state.closed.load(std::memory_order_relaxed))
    take_late_of(state.slot);
  SubscriptionRecord* record =
      state.live ? subscriptions_.at(state.slot, state.generation) : nullptr;
  if (record == nullptr) return drained(state);
  const uint64_t max = state.max.load(std::memory_order_relaxed);
  if (state.closed.load(std::memory_order_relaxed) || state.drains.load(std::memory_order_acquire))
    remove_subscription(*record);
  else if (max > 0)
    unsubscribe(*record, true, max);
}

void InprocClient::on_removed(const SubscriptionRecord& sub) {
  SubscriptionState& state = *std::exchange(states_[sub.slot], nullptr);
  state.live = false;
  if (&state == replies_) replies_ = nullptr;  // a reload has taken the right to it
  link_->uncount(state);
  // Perhaps inside a delivery, where nothing can be published.
  if (state.own.gives_back) unseen_.has_ended({slot(), sub.slot, sub.generation, reactor_.index()});
  if (state.own.on_removed && !closing_)
    call_later({link_->next_number(),
                {},
                [call = state.own.on_removed](const Result<MessageView>& over) {
                  if (over.error().code == Errc::timeout) call();
                },
                {}});
  drained(state);
  if (state.waiting == 0) state.self.reset();
}

// After an entry of it left the inbox.
void InprocClient::done_with(SubscriptionState& state) {
  if (--state.waiting > 0 || state.live) return;
  drained(state);
  state.self.reset();
}

void InprocClient::drained(SubscriptionState& state) {
  if (state.waiting > 0 || closing_ || !state.drains.load(std::memory_order_acquire)) return;
  const auto call = std::exchange(state.on_drained, nullptr);
  if (!call) return;
  call_later({link_->next_number(),
              {},
              [call](const Result<MessageView>&) { call(); },
              state.weak_from_this()});
}

Delivered InprocClient::deliver(const router::SubRef& ref, const proto::Message& message,
                                const net::SlabRef& slab, uint64_t origin_cid) {
  SubscriptionRecord* const sub = wanted(ref, message.subject, origin_cid);
  if (sub == nullptr) {
    if (unseen_.has_missed(ref, message.reply)) InprocClients::of(reactor_).make_due(*this);
    return Delivered::no;
  }
  const bool with_headers = message.header_size > 0 && wants_.headers;
  if (late_ != nullptr && keep_late(ref, *sub, message)) return Delivered::yes;
  SubscriptionState& state = *states_[sub->slot];
  const size_t* const asked = asked_bytes(state, message.reply);
  Delivered result = Delivered::yes;
  if (asked == nullptr)
    result = judge(inbox_.bytes() - reply_bytes_ - pulled_bytes_ + Inbox::cost(message));
  else if (asked == &reply_bytes_)
    result = judge_reply(message);
  else if (!is_from_consumer(message, origin_cid))  // but from another server, which does not pause
    result = judge(pulled_bytes_ + Inbox::cost(message));
  if (result == Delivered::no) return result;
  if (result == Delivered::behind) result = Delivered::nearly_full;
  push(state, message, with_headers, slab);
  count_out(*sub, message.reply, message.body().size() + (with_headers ? message.header_size : 0),
            account_traffic());
  if (is_from_consumer(message, origin_cid) && inbox_.bytes() > pause_limit())
    return Delivered::link_full;
  return result;
}

Delivered InprocClient::judge_reply(const proto::Message& reply) {
  const auto most = to_size(reactor_.settings().options.max_pending);
  const size_t cost = Inbox::cost(reply);
  if (reply_bytes_ == 0) return Delivered::yes;
  const Delivered result = reply_bytes_ + cost > most ? Delivered::no : judge(reply_bytes_ + cost);
  if (result != Delivered::no) return result;
  if (const auto found = requests_.find(number_of(reply.subject)); found != requests_.end())
    found->second->drop_reply();
  return result;
}

void InprocClient::pause_publisher(const Origin& publisher) {
  if (!closing_) paused_.pause(reactor_, origin(), publisher);
}

void InprocClient::give_back(std::string_view reply) {
  if (finished_ || !reply.starts_with(js::kAckPrefix)) return;
  make_changes();  // as long as the subscription is there the consumer may deliver to it again
  if (!may_publish_to(reply)) return;
  const Outgoing out{.subject = reply, .bytes = js::kUnseenNak};
  ComposeArea& area = reactor_.compose_area();
  const Composed composed = compose(out, area, false);
  reactor_.delivery().publish(*this, composed.message, composed.own ? composed.own : area.slab());
}

void InprocClient::push(SubscriptionState& state, const proto::Message& message, bool with_headers,
                        const net::SlabRef& slab) {
  inbox_.push(state, message, with_headers, slab, reactor_.chunks());
  if (size_t* const asked = asked_bytes(state, message.reply))
    *asked += size_of_entry(message.body().size() + (with_headers ? message.header_size : 0));
  ++state.waiting;
  InprocClients::of(reactor_).make_due(*this);
}

bool InprocClient::send_no_responders(const router::SubRef& ref, const proto::Message& message) {
  const SubscriptionRecord* sub = subscriptions_.at(ref.sub, ref.generation);
  if (sub == nullptr || closing_) return false;
  const std::string block = proto::no_responders_block(message.subject);
  const Outgoing out{.subject = message.reply, .headers = block};
  // The request itself may lie in the area.
  ComposeArea& area = reactor_.compose_area();
  const Composed composed = compose(out, area, true);
  push(*states_[sub->slot], composed.message, true, composed.own ? composed.own : area.slab());
  return true;
}

bool InprocClient::run_commands() {
  // Asked first: what was published before it was closed is in the ring then.
  const bool close_asked = link_->close_asked();
  take_commands(false);
  make_changes();
  if (closing_ || held()) return false;
  if (link_->calls().front() != nullptr) return true;
  if (!close_asked) return false;
  send_waiting_requests(true);
  close(proto::CloseReason::client_closed);
  return false;
}

// Who asked for them may have seen effects of messages that still wait in the mailbox, so that comes
// between looking how many there are and running them.
void InprocClient::take_commands(bool in_call, uint64_t most) {
  CallQueue& calls = link_->calls();
  uint64_t count = std::min(calls.count(), most);
  if (count > 0 || in_call) reactor_.take_mail();
  if (count == 0) return;
  const auto goes_on = [&] { return !closing_ && (in_call ? may_publish() : !held()); };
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

void InprocClient::make_changes() {
  for (const auto& state : link_->take_changes()) change(*state);
}

void InprocClient::run_command(Command& command) {
  if (command.other != nullptr) {
    if (command.other->subscribe != nullptr) return subscribe(command.other->subscribe);
    if (command.other->fence != nullptr) {
      const uint64_t late = late_ == nullptr || late_->empty() ? 0 : late_->last_number();
      fences_.push_back(
          {inbox_.pushed(), api_window_.pushed(), late, std::move(command.other->fence)});
      reactor_.mark_dirty(*this);
      return;
    }
    if (command.other->drain != nullptr) {
      command.other->drain->drains.store(true, std::memory_order_release);
      return change(*command.other->drain);
    }
    if (command.other->request->timer_of) return call_later(std::move(*command.other->request));
    const uint64_t number = command.other->request->number;
    const bool to_api = PIPIT_JETSTREAM && command.other->request->to_api;
    if (!expect_reply(std::move(*command.other->request)))
      return requests_.at(number)->refuse(Errc::exhausted, proto::err::kMaxSubscriptions.data());
    if (to_api) {
      const proto::Message& message = command.message;
      const ApiWindow::Turn turn = api_window_.enter(
          number, {.subject = message.subject, .reply = message.reply, .bytes = message.body()},
          link_->limits().max_pending);
      if (turn == ApiWindow::Turn::never)
        requests_.at(number)->refuse(Errc::slow_consumer, kWindowIsFull);
      if (turn != ApiWindow::Turn::now) return;
    }
  }
  send(command.message, link_->calls().slab_of(command));
}

// A connection that has stopped reading would have every publish wait, to all subjects, until it is cut: it
// gets no pause. In a burst it gets kVainPauses, for it may only be slow: its kernel asks for more once much
// of its buffer is free. One that still reads gets pauses, and calls that wait at the same time share one.
// With little room left it gets one after each message, as a burst might be larger than that room.
void InprocClient::stall(Delivered why) {
  if ((holds_ & kHoldStall) != 0 || (why == Delivered::behind && pass_ > 0)) return;
  const uint8_t in_vain = why == Delivered::stopped ? stalls_taken_ : 0;
  if (why == Delivered::stopped && (!has_burst(*link_) || in_vain == kVainPauses)) return;
  allow_stalls();
  Endpoint::stall(why);
  stalls_taken_ = why == Delivered::stopped ? static_cast<uint8_t>(in_vain + 1) : 0;
}

// What they hold back is published and what waits for them called by what runs next anyway.
void InprocClient::on_released() {
  ahead_ = 0;
  pass_ = has_burst(*link_) ? 0 : link_->calls().bytes();
  if (run_commands()) InprocClients::of(reactor_).make_due(*this);
}

size_t InprocClient::run_callbacks(size_t budget) {
  const CallbackScope scope;
  // What came before these messages and goes to other reactors must be on its way before the
  // program sees them. What comes meanwhile waits for the next call.
  reactor_.mailbox().publish();
  for (const std::string& reply : unseen_.take()) give_back(reply);
  const uint64_t through = inbox_.pushed(), commands_before = commands_run_;
  size_t ran = 0;
  const auto steps = [&] { return ran + to_size(commands_run_ - commands_before); };
  for (; steps() < budget && inbox_.popped() < through && !closing_ && !link_->close_asked();
       ++ran) {
    Inbox::Entry& entry = inbox_.front();
    if (late_ == nullptr)
      run_callback(entry);
    else if (is_out_of_time())
      break;
    else
      run_paced(entry);
    pop_inbox();
  }
  if (!paused_.empty() && inbox_.bytes() <= pause_limit()) paused_.resume_all(reactor_, origin());
  if (awaits_room_ && inbox_.empty()) tell_room();
  if (late_ != nullptr) catch_up(ran);
  if (running_ != nullptr) {
    running_ = nullptr;
    link_->set_running(nullptr);
  }
  if (link_->close_asked()) drop_inbox();
  if (api_window_.has_next()) send_waiting_requests(false);
  count_buffers();
  if (closing_) {
    if (!due) end();  // else when it is due again
  } else if (link_->calls().front() != nullptr || link_->close_asked()) {
    if (run_commands()) InprocClients::of(reactor_).make_due(*this);
  }
  if (!fences_.empty()) reactor_.mark_dirty(*this);
  return steps();
}

void InprocClient::run_callback(Inbox::Entry& entry) noexcept {
  SubscriptionState& state = *entry.sub;
  const auto drop = [&] {
    if (state.own.gives_back) give_back(entry.reply);
  };
  if (state.closed.load(std::memory_order_relaxed)) return drop();
  // What was delivered before close_after() may be more than that leaves.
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
  view.slab_ = entry.slab.get();
  ++state.called;
  link_->may_answer(entry.reply);
  state.on_message(view);
}

void InprocClient::flush() {
  if (fences_.empty() || finished_) return;
  // What came before a fence and goes to others must be on its way by then.
  reactor_.mailbox().publish();
  while (!fences_.empty() && has_caught_up_with(fences_.front()) &&
         fences_.front().messages <= inbox_.popped() &&
         fences_.front().requests <= api_window_.popped()) {
    link_->finish_fence(*fences_.front().done);
    fences_.pop_front();
  }
}

Result<void> InprocClient::flush_at_home(const char* where) {
  if (auto may = check_call(where); !may.ok()) return may;
  take_commands(true, UINT64_MAX);  // it promises that they are done
  if (closing_) return Error{Errc::closed, 0, where, "the client is closed"};
  if (!may_publish())
    return Error{Errc::slow_consumer, 0, where, "a subscriber is far behind: try again later"};
  reactor_.mailbox().publish();
  return {};
}

Result<void> InprocClient::request(const Outgoing& out, RequestOrder order, const char* where) {
  if (auto may = check_call(where); !may.ok()) return may;
  // Before the publish: a callback may be due before this returns, but none runs.
  const uint64_t number = order.number;
  const auto start = [&]() -> Result<void> {
    const bool to_api = PIPIT_JETSTREAM && order.to_api;
    if (!expect_reply(std::move(order)))
      return Error{Errc::exhausted, 0, where, std::string(proto::err::kMaxSubscriptions)};
    const ApiWindow::Turn turn =
        to_api ? api_window_.enter(number, out, link_->limits().max_pending) : ApiWindow::Turn::now;
    if (turn == ApiWindow::Turn::never) return Error{Errc::slow_consumer, 0, where, kWindowIsFull};
    return turn == ApiWindow::Turn::now ? publish(out, where) : Result<void>();
  };
  auto result = start();
  if (result.ok()) return result;
  requests_.erase(number);
  api_window_.leave(number);
  return result;
}

void InprocClient::send_waiting_requests(bool all) {
  while (!closing_ && (all ? api_window_.has_waiting() : api_window_.has_next())) {
    const ApiWindow::Call call = api_window_.next();
    if (!requests_.contains(call.number)) {  // its time is over
      api_window_.leave(call.number);
      continue;
    }
    const Outgoing out{.subject = call.subject, .reply = call.reply, .bytes = call.body};
    ComposeArea& area = reactor_.compose_area();
    const Composed composed = compose(out, area, false);
    send(composed.message, composed.own ? composed.own : area.slab());
  }
}

void InprocClient::call_later(RequestOrder order) {
  const uint64_t number = order.number;
  const int64_t timeout_ns = std::max<int64_t>(order.timeout.count(), 0) * kNsPerMs;
  auto waiting = std::make_unique<Request>(*this, std::move(order));
  reactor_.timers().arm(*waiting, reactor_.after(timeout_ns));
  requests_.emplace(number, std::move(waiting));
}

bool InprocClient::expect_reply(RequestOrder order) {
  call_later(std::move(order));
  if (replies_ != nullptr) return true;
  auto replies = std::make_shared<SubscriptionState>(
      link_->identity().inbox + "*", "", [this](const MessageView& message) { on_reply(message); },
      SubscriptionState::Own{nullptr, false, true});
  if (!link_->count(*replies)) return false;
  subscribe(replies);
  if (replies->live) replies_ = replies.get();
  return replies->live;
}

// 0, which no request has, for a message that a consumer delivers under another subject.
uint64_t InprocClient::number_of(std::string_view reply_subject) const {
  const std::string_view text =
      reply_subject.substr(std::min(link_->identity().inbox.size(), reply_subject.size()));
  uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

void InprocClient::on_reply(const MessageView& message) {
  const uint64_t number = number_of(message.subject);
  if (message.payload.empty() && proto::header_status(message.headers) == "503")
    return give_up(number, Errc::no_responders, "nobody listens to what was requested");
  auto node = requests_.extract(number);
  api_window_.leave(number);
  if (!node.empty()) node.mapped()->order.on_reply(message);
}

void InprocClient::give_up(uint64_t number, Errc code, const char* text) {
  auto node = requests_.extract(number);
  api_window_.leave(number);
  if (api_window_.has_next() && !closing_) InprocClients::of(reactor_).make_due(*this);
  if (node.empty() || link_->close_asked()) return;
  const CallbackScope scope;
  reactor_.mailbox().publish();  // as before any callback
  link_->give_up(node.mapped()->order, code, text, running_ == nullptr);
}

void InprocClient::close_at_home() {
  // In a turn where a subscriber holds back what was published before, or inside a delivery.
  if (may_call()) reactor_.enter();
  if (!may_call() || run_commands()) InprocClients::of(reactor_).make_due(*this);
}

void InprocClient::on_close() {
  link_->end(reason_);
  paused_.resume_all(reactor_, origin());
  // Perhaps inside a delivery or one of our callbacks: end() comes in a turn.
  InprocClients::of(reactor_).make_due(*this);
}

void InprocClient::end() {
  // What did not get its turn is forgotten; a request is told so.
  for (RequestOrder& order : link_->calls().seal()) {
    const uint64_t number = order.number;
    requests_.emplace(number, std::make_unique<Request>(*this, std::move(order)));
  }
  while (!requests_.empty())
    give_up(requests_.begin()->first, Errc::closed, "the client is closed");
  drop_inbox();
  lingers_ = !unseen_.all_arrived(reactor_, link_);
  if (lingers_) return;
  link_->client = nullptr;
  finish();
}

}  // namespace pipit
