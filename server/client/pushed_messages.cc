// The messages of an ordered Consumption whose consumer pushes.
//
// Servers push only to a literal subscription, so the consumption adds a second one, whose callback
// counts as a callback of the first. It subscribes after the consumer exists, so that no message
// arrives before the creation response.
#include <atomic>
#include <chrono>
#include <memory>
#include <string_view>
#include <utility>

#include "server/client/consumption.h"

namespace pipit {

void Consumption::subscribe_to_pushes() {
  const auto first = subscription_.lock();
  if (!is_live()) return;
  auto subscribed = link_.subscribe(pushed_subject(), "",
                                    [weak = weak_from_this()](const MessageView& message) {
                                      if (const auto self = weak.lock())
                                        self->receive_pushed(message);
                                    },
                                    // With on_removed, its messages count as those of a consumer.
                                    {.on_removed = [] {}, .of_call = true});
  if (!subscribed.ok()) return end(subscribed.error());
  pushed_ = std::move(subscribed).value();
  asked_at_ = std::chrono::steady_clock::now();
  link_.set_busy(*first, true);
}

void Consumption::receive_pushed(const MessageView& message) {
  const auto first = subscription_.lock(), second = pushed_;
  if (first == nullptr || second == nullptr) return;
  link_.set_running(first.get());
  link_.in_handler = first->acts_for_handler();
  if (!first->closed.load(std::memory_order_seq_cst))  // I2 of ClientLink
    message.subject == second->subject ? receive_push_status(message) : receive(message);
  link_.set_running(second.get());
}

void Consumption::receive_push_status(const MessageView& message) {
  const js::PullStatus status = js::parse_pull_status(message.headers);
  silent_looks_ = 0;
  if (status.kind != js::PullStatus::Kind::heartbeat) {
    give_up_requests();
    return call_later(kLeaderPause, false);
  }
  if (!message.reply.empty()) {
    flow_reply_ = message.reply;
    return answer_flow_control();
  }
  if (std::cmp_greater(status.last_consumer_seq, consumer_seq_)) return recover();
  if (const auto stalled = message.header("Nats-Consumer-Stalled")) {
    if (is_paused() || !flow_reply_.empty()) return answer_flow_control();
    // A leaf link may silently drop flow control responses.
    if (is_push_chosen_ && std::chrono::steady_clock::now() - asked_at_ > 4 * kGrace)
      return recover();
    (void)link_.publish({.subject = *stalled}, kCall);
    return;
  }
  while (reading_ && !is_closed()) all_read();
  if (is_push_chosen_ && !is_closed()) recover();
}

void Consumption::answer_flow_control() {
  if (flow_reply_.empty() || is_paused()) return;
  const auto sent = link_.publish({.subject = std::exchange(flow_reply_, {})}, kCall);
  asked_at_ = std::chrono::steady_clock::now();
  // After another error a heartbeat repeats the request.
  if (!sent.ok() && sent.error().code == Errc::denied) end(sent.error());
}

void Consumption::end_pushes(bool drains) {
  if (pushed_ == nullptr) return;
  const auto drained = [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->end_pushes(false);
  };
  if (drains && link_.drain(pushed_, drained).ok()) return;
  flow_reply_.clear();
  link_.close_subscription(std::exchange(pushed_, nullptr));
  if (const auto first = subscription_.lock()) link_.set_busy(*first, false);
}

}  // namespace pipit
