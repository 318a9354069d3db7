#include "server/parts/mqtt/queues/queue_order.h"

#include <utility>

#include "server/parts/mqtt/service.h"

namespace pipit::mqtt {

bool QueueOrder::hold(const Sending& sending) {
  if (sending.is_state ? messages_.empty() : !messages_.holds(sending.sender)) return false;
  messages_.hold(copy_to_keep(sending));
  if (sending.is_state) queue_.wake();
  return true;
}

void QueueOrder::send(const MessageOrder::Released& released) {
  for (const DueMessage& due : released) {
    Sending sending = sending_of(due);
    sending.is_fresh = !due.is_state;
    device_.send_or_wait(sending);
  }
}

// An ordinary message arrives long before the check that begins once a second.
void QueueOrder::advance() {
  if (check_ == Check::waits) {
    const Progress queue = queue_.progress();
    if (queue.is_missing || queue.last_seq >= until_seq_)
      end_check();
    else if (queue.is_open)
      ask_if_drained(queue);
  }
  if (check_ == Check::none && messages_.holds_all()) begin_check();
  if (check_ != Check::none || std::exchange(has_timer_, true)) return;
  device_.api().in_a_second(device_.while_open([this] { on_timer(); }));
}

void QueueOrder::on_timer() {
  has_timer_ = false;
  if (check_ != Check::none) return;
  if (!messages_.empty()) return begin_check();
  // Their callbacks point to this object, and while_open() guards only against the end of the connection.
  if (is_asking_ || asks_later_) return queue_.wake();
  const std::function<void()> discard = queue_.discard;  // a copy, as the call destroys `this`
  discard();
}

void QueueOrder::begin_check() {
  check_ = Check::begins;
  until_position_ = messages_.position();
  const auto wait = [this](const QueueStats& look) {
    check_ = Check::waits;
    until_seq_ = look.last_seq;
    was_refused_ = false;
    advance();
  };
  device_.api().after_publishes(device_.while_open([this, wait] {
    device_.mqtt_account().queues().look(device_.api(), {}, device_.while_open(wait));
  }));
}

// After a negative answer, ask again only while the queue has an open pull request; otherwise the
// answer cannot change. While the consumer is paused, ask once a second.
void QueueOrder::ask_if_drained(const Progress& queue) {
  if (is_asking_) return;
  if (queue.is_in_memory) {
    if (!device_.mqtt_account().queues().memory().has_after(queue.consumer, queue.last_seq))
      end_check();
    return;
  }
  if (was_refused_ && !queue.has_request) return;
  if (was_refused_ && asked_at_seq_ == queue.last_seq) {
    if (std::exchange(asks_later_, true)) return;
    return device_.api().in_a_second(device_.while_open([this] {
      asks_later_ = was_refused_ = false;
      queue_.wake();
    }));
  }
  is_asking_ = true;
  asked_at_seq_ = queue.last_seq;
  Queues::ask_if_drained(device_.api(), queue.consumer,
                         device_.while_open([this, position = until_position_](bool is_drained) {
                           is_asking_ = false;
                           queue_.wake();
                           if (check_ != Check::waits || until_position_ != position) return;
                           was_refused_ = !is_drained;
                           if (is_drained) end_check();
                         }));
}

// May be called inside a delivery.
void QueueOrder::end_check() {
  check_ = Check::none;
  send(messages_.release_until(until_position_));
}

}  // namespace pipit::mqtt
