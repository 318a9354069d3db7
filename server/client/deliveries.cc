// The half of pipit/jetstream.h that is about what consumers deliver: fetching, acknowledging.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "pipit/jetstream.h"
#include "protocol/jetstream/ack_subject.h"
#include "protocol/jetstream/api_requests.h"
#include "protocol/jetstream/puller.h"
#include "protocol/to_size.h"
#include "server/client/cancellable.h"
#include "server/client/client_link.h"
#include "server/client/consumption.h"
#include "server/client/jetstream_calls.h"

namespace pipit {
namespace {

constexpr const char* kFetch = "JetStream::fetch";

// How long a call waits for an answer that is due before it asks whether the consumer exists. `patience`: how long it
// waits for that answer altogether.
std::chrono::milliseconds answer_grace(std::chrono::milliseconds patience) {
  return std::min(std::chrono::milliseconds(200), patience / 2);
}

// As many messages as a client has room for, however large each is.
int64_t pull_window(const ClientLimits& limits) {
  constexpr int64_t kLeast = 2, kMost = 256, kShare = 4;
  const auto room = static_cast<int64_t>(limits.max_pending.load(std::memory_order_relaxed));
  const int64_t largest = std::max<int64_t>(limits.max_payload.load(std::memory_order_relaxed), 1);
  return std::clamp(room / kShare / largest, kLeast, kMost);
}

// One fetch(): asks in portions that the client surely has room for. After start() it runs at home, and its
// timer keeps it alive.
class Fetch : public std::enable_shared_from_this<Fetch> {
 public:
  // `patience`: how long it waits for a server that does not say when `timeout` is over.
  Fetch(ClientLink& link, std::string_view stream, std::string_view consumer, size_t most,
        std::chrono::milliseconds timeout, std::chrono::milliseconds patience)
      : link_(link),
        stream_(stream),
        consumer_(consumer),
        inbox_(link.make_inbox()),
        timer_(link.next_number()),
        most_(most),
        window_(to_size(pull_window(link.limits()))),
        deadline_(std::chrono::steady_clock::now() + bounded(timeout)),
        patience_(patience) {}

  Result<void> start(JetStream::OnMessages then);
  // [any thread] Messages that arrive from now on are returned to the consumer.
  void unsubscribe() {
    if (const auto open = subscription_.lock()) link_.close_subscription(open);
  }

 private:
  std::chrono::milliseconds time_left() const { return time_until(deadline_); }
  // Requests the available messages, or the first to arrive before the deadline. `in_line`: one message, after earlier requests.
  Result<void> ask(bool in_line = false);
  void receive(const MessageView& message);
  void receive_status(const MessageView& message);
  // For a server that is silent: ends the fetch if the consumer does not exist.
  void check_consumer();
  // Calls back, the first time that it is called. `error` counts only if there is no message.
  void end(std::optional<Error> error = {});

  ClientLink& link_;
  const std::string stream_, consumer_, inbox_;
  const uint64_t timer_;
  const size_t most_, window_;
  const std::chrono::steady_clock::time_point deadline_;
  const std::chrono::milliseconds patience_;
  JetStream::OnMessages then_;
  std::weak_ptr<SubscriptionState> subscription_;
  js::Puller puller_;
  std::vector<Message> messages_;
  std::atomic<bool> over_{false};  // the server may stop during start()
};

Result<void> Fetch::start(JetStream::OnMessages then) {
  PIPIT_TRY(check_jetstream(link_, kFetch));
  PIPIT_TRY(check_name("stream", stream_, kFetch));
  PIPIT_TRY(check_name("consumer", consumer_, kFetch));
  if (most_ == 0) return Error{Errc::invalid_argument, 0, kFetch, "asks for no message"};
  if (!then) return Error{Errc::invalid_argument, 0, kFetch, "no callback"};
  PIPIT_TRY(check_right(link_, js::api::pull(stream_, consumer_, {}), kFetch));
  const auto self = shared_from_this();
  auto subscribed = link_.subscribe(
      inbox_, "", [self](const MessageView& message) { self->receive(message); }, {nullptr, true},
      time_left());
  if (!subscribed.ok()) return subscribed.take_error();
  subscription_ = subscribed.value();
  then_ = std::move(then);
  close_on_cancel(link_, subscribed.value());
  // The callback of a cancelled call gives back the messages that it gets.
  on_cancel_at_home(link_, [weak = weak_from_this()] {
    if (const auto open = weak.lock()) open->end(Cancellation::error(kFetch));
  });
  auto asked = link_.start_timer(
      timer_, time_left() + answer_grace(patience_),
      [self](const Error& over) {
        if (over.code != Errc::timeout) return self->end(over);
        self->check_consumer();
      },
      kFetch, time_left());
  if (asked.ok()) asked = ask();
  if (asked.ok() || over_.exchange(true)) return {};
  unsubscribe();
  then_ = nullptr;
  if (link_.here()) link_.cancel_timer(timer_);
  return asked;
}

void Fetch::check_consumer() {
  if (over_) return;
  (void)send_request(link_, js::api::consumer_info(stream_, consumer_), inbox_, kFetch);
  auto waits = link_.start_timer(
      timer_, patience_ - answer_grace(patience_),
      [self = shared_from_this()](const Error& over) { self->end(over); }, kFetch);
  if (!waits.ok()) end(waits.take_error());
}

void Fetch::end(std::optional<Error> error) {
  if (over_.exchange(true)) return;
  link_.cancel_timer(timer_);
  unsubscribe();
  const auto then = std::exchange(then_, nullptr);
  if (messages_.empty() && error) return then(std::move(*error));
  then(std::move(messages_));
}

Result<void> Fetch::ask(bool in_line) {
  const size_t count = in_line ? 1 : std::min(most_ - messages_.size(), window_);
  // Once there are some it does not wait for more.
  const std::chrono::nanoseconds left = messages_.empty()
                                            ? deadline_ - std::chrono::steady_clock::now()
                                            : std::chrono::nanoseconds(0);
  const js::PullRequest request = puller_.next({.batch = static_cast<int64_t>(count),
                                                .expires_ns = std::max<int64_t>(left.count(), 0),
                                                .no_wait = !in_line || left.count() <= 0});
  return send_request(link_, js::api::pull(stream_, consumer_, request), inbox_, kFetch,
                      time_left());
}

void Fetch::receive(const MessageView& message) {
  if (over_) return;
  if (message.subject == inbox_) return receive_status(message);
  messages_.push_back(message.retain());
  link_.note_progress();
  puller_.on_message();
  if (messages_.size() == most_ || (puller_.is_due() && !ask().ok())) end();
}

void Fetch::receive_status(const MessageView& message) {
  using Kind = js::PullStatus::Kind;
  using Step = js::Puller::Step;
  if (message.status().empty()) {  // the answer to check_consumer()
    if (says_missing(message)) end(pull_error({Kind::no_consumer}, kFetch));
    return;
  }
  const js::PullStatus status = js::parse_pull_status(message.headers);
  const Step step = puller_.on_status(status);
  if (step == Step::wait) return;
  if (step == Step::fail || step == Step::retry) return end(pull_error(status, kFetch));
  const bool in_line = status.kind == Kind::requests_pending;
  if (!messages_.empty() || (step == Step::drained && !in_line) || !ask(in_line).ok()) end();
}

Result<Message> first_message(Result<std::vector<Message>> fetched) {
  if (!fetched.ok()) return fetched.take_error();
  if (fetched.value().empty())
    return Error{Errc::timeout, 0, "JetStream::next", "no message in time"};
  return std::move(fetched.value().front());
}

Error consumer_is_gone(const char* where) {
  return {Errc::not_found, 0, where, "the consumer that delivered it is gone"};
}

Result<void> answer_delivery(ClientLink& link, const MessageView& message, std::string_view word,
                             const char* where) {
  if (!message.reply.starts_with(js::kAckPrefix))
    return Error{Errc::invalid_argument, 0, where, "no consumer has delivered this message"};
  const Outgoing out{.subject = message.reply, .bytes = word};
  return link.publish(out, where);
}

}  // namespace

Result<std::vector<Message>> JetStream::fetch(std::string_view stream, std::string_view consumer,
                                              size_t most,
                                              std::chrono::milliseconds timeout) noexcept {
  const auto fetch = std::make_shared<Fetch>(*link_, stream, consumer, most, timeout, timeout_);
  auto fetched =
      wait_for<std::vector<Message>>(*link_, bounded(timeout) + timeout_, kFetch,
                                     [&](auto then) { return fetch->start(std::move(then)); });
  if (!fetched.ok()) fetch->unsubscribe();  // the wait may have ended before the fetch
  return fetched;
}
Result<void> JetStream::fetch(std::string_view stream, std::string_view consumer, size_t most,
                              std::chrono::milliseconds timeout,
                              OnResult<std::vector<Message>> on_messages) noexcept {
  return std::make_shared<Fetch>(*link_, stream, consumer, most, timeout, timeout_)
      ->start(std::move(on_messages));
}

Result<Message> JetStream::next(std::string_view stream, std::string_view consumer,
                                std::chrono::milliseconds timeout) noexcept {
  return first_message(fetch(stream, consumer, 1, timeout));
}
Result<void> JetStream::next(std::string_view stream, std::string_view consumer,
                             std::chrono::milliseconds timeout,
                             OnResult<Message> on_message) noexcept {
  return fetch(stream, consumer, 1, timeout, converting(first_message, std::move(on_message)));
}

Result<Subscription> JetStream::consume(std::string_view stream, std::string_view consumer,
                                        Callback<void(const MessageView&)> on_message,
                                        Callback<void(const Error&)> on_end) noexcept {
  return consume(stream, consumer, ConsumeOptions{0, std::move(on_end)}, std::move(on_message));
}

Result<Subscription> JetStream::consume(std::string_view stream, std::string_view consumer,
                                        ConsumeOptions options,
                                        Callback<void(const MessageView&)> on_message) noexcept {
  constexpr const char* kWhere = "JetStream::consume";
  PIPIT_TRY(check_name("stream", stream, kWhere));
  PIPIT_TRY(check_name("consumer", consumer, kWhere));
  Consumption::Order order;
  order.stream = stream;
  order.consumer = consumer;
  order.on_message = Client::OnMessage(std::move(on_message));
  order.on_end = std::move(options.on_end);
  order.most = options.max_messages;
  return Consumption::begin(link_, std::move(order), timeout_, kWhere);
}

Result<void> JetStream::ack(const MessageView& message) noexcept {
  return answer_delivery(*link_, message, "+ACK", "JetStream::ack");
}

Result<void> JetStream::ack_and_wait(const MessageView& message,
                                     OnResult<void> on_stored) noexcept {
  constexpr const char* kWhere = "JetStream::ack_and_wait";
  if (!message.reply.starts_with(js::kAckPrefix))
    return Error{Errc::invalid_argument, 0, kWhere, "no consumer has delivered this message"};
  if (!on_stored) return Error{Errc::invalid_argument, 0, kWhere, "no callback"};
  // The request owns the callback; the first answer takes it.
  const auto then = std::make_shared<OnDone>(std::move(on_stored));
  const auto settle = [](OnDone& callback, Result<void> result) {
    if (callback) std::exchange(callback, nullptr)(std::move(result));
  };
  const auto place = js::parse_ack_subject(message.reply);
  const auto check =
      place ? std::optional(js::api::consumer_info(place->stream, place->consumer)) : std::nullopt;
  const auto link = link_;  // the callback may destroy this object and the message
  const std::chrono::milliseconds timeout = timeout_;
  PIPIT_TRY(link->request(
      {.subject = message.reply, .bytes = "+ACK"}, timeout,
      [then, settle](const Result<MessageView>& reply) {
        if (reply.ok()) return settle(*then, {});
        Error error = reply.error();
        error.where = kWhere;
        settle(*then, error.code == Errc::no_responders ? consumer_is_gone(kWhere) : error);
      },
      kWhere));
  if (!check) return {};
  // The server does not say that the consumer is gone if a client subscribes to ">", or if it was deleted just now.
  const auto on_info = [weak = std::weak_ptr(then), settle](const Result<MessageView>& info) {
    if (const auto open = weak.lock(); open != nullptr && info.ok() && says_missing(info.value()))
      settle(*open, consumer_is_gone(kWhere));
  };
  (void)link->start_timer(
      link->next_number(), answer_grace(timeout),
      [asks = link.get(), weak = std::weak_ptr(then), check, timeout, on_info](const Error&) {
        if (!weak.expired()) (void)ask(*asks, *check, timeout, on_info, kWhere);
      },
      kWhere, {});
  return {};
}

Result<void> JetStream::nak(const MessageView& message, std::chrono::nanoseconds delay) noexcept {
  std::string word = "-NAK";
  if (delay.count() > 0) word += " {\"delay\":" + std::to_string(delay.count()) + '}';
  return answer_delivery(*link_, message, word, "JetStream::nak");
}

Result<void> JetStream::give_back(const MessageView& message) noexcept {
  return answer_delivery(*link_, message, js::kUnseenNak, "JetStream::give_back");
}

Result<void> JetStream::in_progress(const MessageView& message) noexcept {
  return answer_delivery(*link_, message, "+WPI", "JetStream::in_progress");
}

Result<void> JetStream::term(const MessageView& message, std::string_view reason) noexcept {
  std::string word = "+TERM";
  if (!reason.empty()) word.append(" ").append(reason);
  return answer_delivery(*link_, message, word, "JetStream::term");
}

Result<DeliveryInfo> JetStream::delivery(const MessageView& message) noexcept {
  const auto ack = js::parse_ack_subject(message.reply);
  if (!ack)
    return Error{Errc::invalid_argument, 0, "JetStream::delivery",
                 "no consumer has delivered this message"};
  DeliveryInfo delivery;
  delivery.stream = ack->stream;
  delivery.consumer = ack->consumer;
  delivery.attempt = ack->deliveries;
  delivery.stream_seq = ack->stream_seq;
  delivery.consumer_seq = ack->consumer_seq;
  delivery.time = StoredTime(std::chrono::nanoseconds(ack->ts_ns));
  delivery.pending = ack->pending;
  return delivery;
}

}  // namespace pipit
