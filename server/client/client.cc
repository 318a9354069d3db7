// The classes of pipit/client.h: thin, over their link.
#include "pipit/client.h"

#include "server/client/cancellable.h"
#include "server/client/client_drain.h"
#include "server/client/client_link.h"
#include "server/client/wait_for.h"

namespace pipit {
namespace {

Error no_subscription() {
  return {Errc::invalid_argument, 0, "Subscription::drain", "the subscription is closed"};
}

// Null: the Subscription is empty or closed.
std::shared_ptr<SubscriptionState> state_of(const std::shared_ptr<ClientLink>& link,
                                            const std::shared_ptr<SubscriptionState>& handle) {
  auto state = link == nullptr ? nullptr : link->read_handle(handle);
  return state == nullptr || state->is_remnant ? nullptr : state;
}

constexpr const char* kPublish = "Client::publish";
constexpr const char* kTryPublish = "Client::try_publish";
constexpr const char* kRequest = "Client::request";

}  // namespace

Subscription& Subscription::operator=(Subscription&& other) noexcept {
  if (this != &other) {
    close();
    link_ = std::move(other.link_);
    state_ = std::move(other.state_);
  }
  return *this;
}

Subscription::~Subscription() { close(); }

void Subscription::close() noexcept {
  // Copies the link: the call destroys the callback, which may own this Subscription.
  if (const auto link = link_) link->close_handle(state_);
}

Subscription::operator bool() const noexcept { return state_of(link_, state_) != nullptr; }

void Subscription::close_after(uint64_t count) noexcept {
  if (const auto state = state_of(link_, state_)) link_->close_after(state, count);
}

Result<void> Subscription::drain(std::chrono::milliseconds timeout) noexcept {
  const auto state = state_of(link_, state_);
  if (state == nullptr) return no_subscription();
  const auto link = link_;
  bool begun = false;
  auto drained = wait_behind_callbacks(*link, timeout, "Subscription::drain", [&](auto then) {
    auto started = link->drain(state, timeout, std::move(then));
    begun = started.ok();
    return started;
  });
  if (begun) link->close_subscription(state);  // also if its home is too busy to do that
  return drained;
}
Result<void> Subscription::drain(std::chrono::milliseconds timeout,
                                 OnResult<void> on_done) noexcept {
  const auto state = state_of(link_, state_);
  if (state == nullptr) return no_subscription();
  const auto link = link_;  // the callback may destroy this Subscription before the call returns
  PIPIT_TRY(link->drain(state, timeout, std::move(on_done)));
  close_on_cancel(*link, state);
  return {};
}
Result<void> Subscription::drain(Callback<void()> on_done) noexcept {
  const auto state = state_of(link_, state_);
  if (state == nullptr) return no_subscription();
  return link_->drain(state, std::move(on_done));
}

Client::Client(std::shared_ptr<ClientLink> link) : link_(std::move(link)) {
  link_->is_of_program = true;
}
Client::~Client() { close(); }

Result<Subscription> Client::subscribe(std::string_view subject, std::string_view queue,
                                       Callback<void(const MessageView&)> on_message) noexcept {
  auto state = link_->subscribe(subject, queue, std::move(on_message));
  if (!state.ok()) return state.take_error();
  return Subscription(link_, std::move(state).value());
}

std::string Client::new_inbox() noexcept { return link_->make_inbox("sub."); }

Result<void> Client::publish(std::string_view subject, Payload&& payload,
                             std::string_view reply) noexcept {
  const Outgoing out{
      .subject = subject, .reply = reply, .bytes = payload.view(), .owned = &payload};
  return link_->publish(out, kPublish);
}
Result<void> Client::publish(std::string_view subject, const Headers& headers, Payload&& payload,
                             std::string_view reply) noexcept {
  const Outgoing out{.subject = subject,
                     .reply = reply,
                     .headers = headers.block(),
                     .bytes = payload.view(),
                     .owned = &payload};
  return link_->publish(out, kPublish);
}
Result<void> Client::publish(std::string_view subject, std::string_view payload,
                             std::string_view reply) noexcept {
  const Outgoing out{.subject = subject, .reply = reply, .bytes = payload};
  return link_->publish(out, kPublish);
}
Result<void> Client::publish(std::string_view subject, const Headers& headers,
                             std::string_view payload, std::string_view reply) noexcept {
  const Outgoing out{
      .subject = subject, .reply = reply, .headers = headers.block(), .bytes = payload};
  return link_->publish(out, kPublish);
}

Result<void> Client::try_publish(std::string_view subject, const Headers& headers,
                                 Payload&& payload, std::string_view reply) noexcept {
  const Outgoing out{.subject = subject,
                     .reply = reply,
                     .headers = headers.block(),
                     .bytes = payload.view(),
                     .owned = &payload};
  return link_->publish(out, kTryPublish, ClientLink::kNoWait);
}
Result<void> Client::try_publish(std::string_view subject, const Headers& headers,
                                 std::string_view payload, std::string_view reply) noexcept {
  const Outgoing out{
      .subject = subject, .reply = reply, .headers = headers.block(), .bytes = payload};
  return link_->publish(out, kTryPublish, ClientLink::kNoWait);
}

Result<void> Client::post(Callback<void()> function) noexcept {
  const auto link = link_;  // the function may destroy this Client before the call returns
  return link->post_callback(std::move(function));
}

Result<void> Client::request(std::string_view subject, std::string_view payload,
                             std::chrono::milliseconds timeout,
                             OnResult<MessageView> on_reply) noexcept {
  const Outgoing out{.subject = subject, .bytes = payload};
  return link_->request(out, timeout, std::move(on_reply), kRequest);
}
Result<void> Client::request(std::string_view subject, const Headers& headers, Payload&& payload,
                             std::chrono::milliseconds timeout,
                             OnResult<MessageView> on_reply) noexcept {
  const Outgoing out{
      .subject = subject, .headers = headers.block(), .bytes = payload.view(), .owned = &payload};
  return link_->request(out, timeout, std::move(on_reply), kRequest);
}
Result<Message> Client::request(std::string_view subject, std::string_view payload,
                                std::chrono::milliseconds timeout) noexcept {
  const Outgoing out{.subject = subject, .bytes = payload};
  return link_->request_and_wait(out, timeout, kRequest);
}
Result<Message> Client::request(std::string_view subject, const Headers& headers, Payload&& payload,
                                std::chrono::milliseconds timeout) noexcept {
  const Outgoing out{
      .subject = subject, .headers = headers.block(), .bytes = payload.view(), .owned = &payload};
  return link_->request_and_wait(out, timeout, kRequest);
}

Result<void> Client::respond(const MessageView& message, std::string_view payload) noexcept {
  return respond(message, {}, payload);
}
Result<void> Client::respond(const MessageView& message, const Headers& headers,
                             std::string_view payload) noexcept {
  constexpr const char* kWhere = "Client::respond";
  if (message.reply.empty())
    return Error{Errc::invalid_argument, 0, kWhere, "the message has no reply subject"};
  const Outgoing out{.subject = message.reply, .headers = headers.block(), .bytes = payload};
  return link_->publish(out, kWhere);
}

Result<void> Client::flush(std::chrono::milliseconds timeout) noexcept {
  return link_->flush(timeout);
}
Result<void> Client::flush(std::chrono::milliseconds timeout, OnResult<void> on_done) noexcept {
  return link_->flush(timeout, std::move(on_done));
}

Result<void> Client::drain(std::chrono::milliseconds timeout) noexcept {
  PIPIT_TRY(link_->may_wait(ClientDrain::kCall));
  const auto steps = std::make_shared<ClientDrain>(*link_, timeout);
  auto drained =
      steps->outcome(wait_behind_callbacks(*link_, timeout, ClientDrain::kCall, [&](auto then) {
        return steps->start(std::move(then));
      }));
  close();
  return drained;
}
Result<void> Client::drain(std::chrono::milliseconds timeout, OnResult<void> on_done) noexcept {
  if (!on_done) return Error{Errc::invalid_argument, 0, ClientDrain::kCall, "the callback is null"};
  const auto link = link_;  // the callback may destroy this Client before the call returns
  on_cancel_at_home(*link, [closes = link.get()] { closes->close(); });
  return std::make_shared<ClientDrain>(*link, timeout)
      ->start([closes = link.get(),
               then = OnResult<void>::Function(std::move(on_done))](Result<void> drained) {
        closes->close();
        then(std::move(drained));
      });
}

void Client::close() noexcept {
  const auto link = link_;  // a callback that close() waits for may destroy this Client
  link->close();
}
ClientStatus Client::status() const noexcept { return link_->status(); }
bool Client::closed() const noexcept { return link_->closed(); }
uint64_t Client::id() const noexcept { return status().id; }

}  // namespace pipit
