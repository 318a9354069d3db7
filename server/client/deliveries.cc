// The half of pipit/jetstream.h that is about what consumers deliver: fetching, acknowledging.
#include <algorithm>
#include <charconv>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "pipit/jetstream.h"
#include "protocol/jetstream/ack_subject.h"
#include "protocol/jetstream/api_requests.h"
#include "protocol/to_size.h"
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

// One fetch(): asks in portions that the client surely has room for. Its callbacks run at home.
class Fetch : public std::enable_shared_from_this<Fetch> {
 public:
  Fetch(ClientLink& link, std::string_view stream, std::string_view consumer, size_t most,
        std::chrono::milliseconds timeout)
      : link_(link),
        stream_(stream),
        consumer_(consumer),
        inbox_(link.make_inbox()),
        most_(most),
        window_(to_size(pull_window(link.limits()))),
        deadline_(std::chrono::steady_clock::now() + timeout) {}

  const std::string& inbox() const { return inbox_; }
  // Those that are there, or the first that comes in time.
  Result<void> ask() { return ask(std::min(most_, window_), true); }
  // [any thread] For a server that is silent: ends the fetch if the consumer does not exist.
  void check_consumer() {
    const std::string subject = js::api::consumer_info(stream_, consumer_).subject();
    (void)link_.publish({.subject = subject, .reply = inbox_}, kFetch, time_left());
  }
  std::chrono::milliseconds time_left() const { return time_until(deadline_); }
  bool is_over() const { return over_; }  // as ClientLink::wait() asks
  void receive(const MessageView& message);
  // After the subscription was closed: the messages, or why there are none.
  Result<std::vector<Message>> result() {
    if (messages_.empty() && error_) return std::move(*error_);
    return std::move(messages_);
  }
  // For a fetch that calls back. Set before ask().
  JetStream::OnMessages on_messages;
  std::weak_ptr<SubscriptionState> subscription;
  // Closes the subscription and calls back, the first time that it is called.
  void finish() {
    const auto own = subscription.lock();
    if (own == nullptr || std::exchange(finished_, true)) return;
    link_.close_subscription(own);
    on_messages(result());
  }
  // At once if the client is closed.
  void finish_after(std::chrono::milliseconds delay) {
    const auto later = [self = shared_from_this()](const Result<MessageView>&) { self->finish(); };
    const auto own = subscription.lock();
    if (own != nullptr && !link_.call_later(own, delay, later, kFetch).ok()) finish();
  }

 private:
  Result<void> ask(size_t count, bool no_wait);
  void receive_status(const MessageView& message);
  void end(std::optional<Error> error = {}) {
    link_.tell([&] {
      error_ = std::move(error);
      over_ = true;
    });
  }

  ClientLink& link_;
  const std::string stream_, consumer_, inbox_;
  const size_t most_;
  size_t window_;
  const std::chrono::steady_clock::time_point deadline_;
  size_t open_ = 0;  // asked for and not there yet
  std::vector<Message> messages_;
  std::optional<Error> error_;
  bool over_ = false, finished_ = false;
};

Result<void> Fetch::ask(size_t count, bool no_wait) {
  open_ = count;
  // Once there are some it does not wait for more.
  const std::chrono::nanoseconds left = messages_.empty()
                                            ? deadline_ - std::chrono::steady_clock::now()
                                            : std::chrono::nanoseconds(0);
  const js::api::Request request = js::api::pull(stream_, consumer_,
                                                 {.batch = static_cast<int64_t>(count),
                                                  .expires_ns = std::max<int64_t>(left.count(), 0),
                                                  .no_wait = no_wait || left.count() <= 0});
  const std::string subject = request.subject();
  const Outgoing out{.subject = subject, .reply = inbox_, .bytes = request.body};
  return link_.publish(out, kFetch, time_left());
}

void Fetch::receive(const MessageView& message) {
  if (over_) return;
  if (message.subject == inbox_) return receive_status(message);
  messages_.push_back(message.retain());
  if (messages_.size() == most_) return end();
  if (--open_ == 0 && !ask(std::min(most_ - messages_.size(), window_), true).ok()) end();
}

void Fetch::receive_status(const MessageView& message) {
  const std::string_view status = message.status(), text = status_text(message);
  if (status == "100" || (status.empty() && !says_missing(message))) return;
  if (!messages_.empty() || status == "404") return end();
  if (status == "503" || status.empty())
    return end(Error{Errc::not_found, 0, kFetch, "there is no such consumer"});
  if (text == "Consumer Deleted")
    return end(Error{Errc::not_found, 0, kFetch, "the consumer was deleted"});
  if (text == "Server Shutdown") return end(Error{Errc::closed, 0, kFetch, "the server stops"});
  // Others wait already: so does this, for one.
  if (text == "Requests Pending") {
    if (!ask(1, false).ok()) end();
    return;
  }
  if (status == "408") return end();
  constexpr std::string_view kLimit = "Exceeded MaxRequestBatch of ";
  if (text.starts_with(kLimit)) {
    size_t limit = 0;
    std::from_chars(text.data() + kLimit.size(), text.data() + text.size(), limit);
    if (limit > 0 && limit < window_) {
      window_ = limit;
      if (!ask().ok()) end();
      return;
    }
  }
  end(Error{Errc::refused, 0, kFetch, std::string(text)});
}

Result<void> check_fetch(const ClientLink& link, std::string_view stream, std::string_view consumer,
                         size_t most) {
  PIPIT_TRY(check_jetstream(link, kFetch));
  PIPIT_TRY(check_name("stream", stream, kFetch));
  PIPIT_TRY(check_name("consumer", consumer, kFetch));
  if (most == 0) return Error{Errc::invalid_argument, 0, kFetch, "asks for no message"};
  return {};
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
  PIPIT_TRY(check_fetch(*link_, stream, consumer, most));
  PIPIT_TRY(link_->may_wait(kFetch));
  timeout = bounded(timeout);
  const auto fetch = std::make_shared<Fetch>(*link_, stream, consumer, most, timeout);
  Result<void> waited;
  {
    auto subscribed = link_->subscribe(
        fetch->inbox(), "", [fetch](const MessageView& message) { fetch->receive(message); },
        {nullptr, true}, timeout);
    if (!subscribed.ok()) return subscribed.take_error();
    const auto is_over = [&] { return fetch->is_over(); };
    waited = fetch->ask();
    if (waited.ok())
      waited = link_->wait(fetch->time_left() + answer_grace(timeout_), is_over, kFetch);
    if (!waited.ok() && waited.error().code == Errc::timeout) {
      fetch->check_consumer();
      waited = link_->wait(timeout_ - answer_grace(timeout_), is_over, kFetch);
    }
    link_->close_subscription(subscribed.value());
  }
  auto fetched = fetch->result();
  if (!waited.ok() && fetched.ok() && fetched.value().empty()) return waited.take_error();
  return fetched;
}

Result<void> JetStream::fetch(std::string_view stream, std::string_view consumer, size_t most,
                              std::chrono::milliseconds timeout, OnMessages on_messages) noexcept {
  PIPIT_TRY(check_fetch(*link_, stream, consumer, most));
  if (!on_messages) return Error{Errc::invalid_argument, 0, kFetch, "no callback"};
  timeout = bounded(timeout);
  const auto fetch = std::make_shared<Fetch>(*link_, stream, consumer, most, timeout);
  fetch->on_messages = std::move(on_messages);
  auto subscribed = link_->subscribe(
      fetch->inbox(), "",
      [fetch](const MessageView& message) {
        fetch->receive(message);
        if (fetch->is_over()) fetch->finish();
      },
      {nullptr, true}, timeout);
  if (!subscribed.ok()) return subscribed.take_error();
  fetch->subscription = subscribed.value();
  auto asked = fetch->ask();
  // The server says when the time is over. If it cannot, this does.
  if (asked.ok())
    asked = link_->call_later(
        subscribed.value(), timeout + answer_grace(timeout_),
        [fetch, rest = timeout_ - answer_grace(timeout_)](const Result<MessageView>&) {
          fetch->check_consumer();
          fetch->finish_after(rest);
        },
        kFetch, fetch->time_left());
  if (!asked.ok()) link_->close_subscription(subscribed.value());
  return asked;
}

Result<Message> JetStream::next(std::string_view stream, std::string_view consumer,
                                std::chrono::milliseconds timeout) noexcept {
  auto got = fetch(stream, consumer, 1, timeout);
  if (!got.ok()) return got.take_error();
  if (got.value().empty()) return Error{Errc::timeout, 0, "JetStream::next", "no message in time"};
  return std::move(got.value().front());
}

Result<Subscription> JetStream::consume(std::string_view stream, std::string_view consumer,
                                        Client::OnMessage on_message, OnEnd on_end) noexcept {
  return consume(stream, consumer, {0, std::move(on_end)}, std::move(on_message));
}

Result<Subscription> JetStream::consume(std::string_view stream, std::string_view consumer,
                                        ConsumeOptions options,
                                        Client::OnMessage on_message) noexcept {
  constexpr const char* kWhere = "JetStream::consume";
  PIPIT_TRY(check_name("stream", stream, kWhere));
  PIPIT_TRY(check_name("consumer", consumer, kWhere));
  Consumption::Order order;
  order.stream = stream;
  order.consumer = consumer;
  order.on_message = std::move(on_message);
  order.on_end = std::move(options.on_end);
  order.most = options.max_messages;
  return Consumption::begin(link_, std::move(order), timeout_, kWhere);
}

Result<void> JetStream::ack(const MessageView& message) noexcept {
  return answer_delivery(*link_, message, "+ACK", "JetStream::ack");
}

Result<void> JetStream::ack_and_wait(const MessageView& message) noexcept {
  constexpr const char* kWhere = "JetStream::ack_and_wait";
  if (!message.reply.starts_with(js::kAckPrefix))
    return Error{Errc::invalid_argument, 0, kWhere, "no consumer has delivered this message"};
  PIPIT_TRY(link_->may_wait(kWhere));
  const auto deadline = std::chrono::steady_clock::now() + bounded(timeout_);
  const auto outcome = std::make_shared<std::optional<Result<void>>>();
  const auto settle = [link = link_.get(), outcome](Result<void> result) {
    link->tell([&] {
      if (!outcome->has_value()) outcome->emplace(std::move(result));
    });
  };
  const auto is_settled = [&] { return outcome->has_value(); };
  PIPIT_TRY(link_->request(
      {.subject = message.reply, .bytes = "+ACK"}, timeout_,
      [settle](const Result<MessageView>& reply) {
        if (reply.ok()) return settle({});
        Error error = reply.error();
        error.where = kWhere;
        settle(error.code == Errc::no_responders ? consumer_is_gone(kWhere) : error);
      },
      kWhere));
  // The server does not say that the consumer is gone if a client subscribes to ">", or if it was deleted just now.
  const auto place = js::parse_ack_subject(message.reply);
  if (place &&
      !link_->wait(std::min(answer_grace(timeout_), time_until(deadline)), is_settled, kWhere).ok())
    (void)ask(
        *link_, js::api::consumer_info(place->stream, place->consumer), time_until(deadline),
        [settle](const Result<MessageView>& info) {
          if (info.ok() && says_missing(info.value())) settle(consumer_is_gone(kWhere));
        },
        kWhere);
  PIPIT_TRY(link_->wait(time_until(deadline), is_settled, kWhere));
  return std::move(**outcome);
}

Result<void> JetStream::nak(const MessageView& message, std::chrono::nanoseconds delay) noexcept {
  std::string word = "-NAK";
  if (delay.count() > 0) word += " {\"delay\":" + std::to_string(delay.count()) + '}';
  return answer_delivery(*link_, message, word, "JetStream::nak");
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
