// How a connection with a session uses its MessageOrder, and finds out that the queue has sent all that it had at a position.
// Such a check has three steps:
//
//   1. A round through all reactors, after which the queue has the copies of all messages that were seen live.
//   2. A look at the latest sequence of all queues. The check ends when a message with that or a later one arrives,
//   3. or when the queue answers that it has nothing more to send.
#include <memory>
#include <utility>

#include "server/broker/reactor.h"
#include "server/mqtt/mqtt_connection.h"
#include "server/mqtt/service.h"

namespace pipit::mqtt {

MessageOrder& MqttConnection::order() {
  if (kept_->order == nullptr) {
    kept_->order = std::make_unique<Ordering>();
    tend_soon();
  }
  return kept_->order->messages;
}

void MqttConnection::send_or_keep(const Sending& sending) {
  MessageOrder* const held = kept_ && kept_->order ? &kept_->order->messages : nullptr;
  if (held == nullptr || (sending.is_state ? held->empty() : !held->holds(sending.sender)))
    return send_or_wait(sending);
  held->hold(copy_to_keep(sending));
  if (sending.is_state) tend_soon();
}

void MqttConnection::send_released(const MessageOrder::Released& released) {
  for (const DueMessage& due : released) {
    Sending sending = sending_of(due);
    sending.is_fresh = !due.is_state;
    send_or_wait(sending);
  }
}

// Outside of deliveries. An ordinary message comes long before the check that begins once a second.
void MqttConnection::tend_order() {
  if (kept_->order == nullptr) return;
  Ordering& own = *kept_->order;
  if (own.check == Ordering::Check::waits) {
    const bool has_no_queue =
        kept_->queue == Kept::Queue::closed && (kept_->saves_again || session().consumer.empty());
    if (has_no_queue || kept_->last_seq >= own.until_seq)
      end_check();
    else if (kept_->queue == Kept::Queue::open)
      ask_if_drained();
  }
  if (own.check == Ordering::Check::none && own.messages.holds_all()) begin_check();
  if (own.check != Ordering::Check::none || std::exchange(own.has_timer, true)) return;
  api().in_a_second(on_me([](MqttConnection& device) {
    Ordering& then = *device.kept_->order;
    then.has_timer = false;
    if (then.check != Ordering::Check::none) return;
    if (!then.messages.empty()) return device.begin_check();
    if (!then.is_asking) return device.kept_->order.reset();
    device.tend_soon();
  }));
}

void MqttConnection::begin_check() {
  kept_->order->check = Ordering::Check::begins;
  kept_->order->until_position = kept_->order->messages.position();
  api().after_publishes(on_me([](MqttConnection& device) {
    device.realm_->queues().look(
        device.api(), {},
        [home = &device.reactor_, self = device.origin()](const QueueStats& look) {
          auto* const me = static_cast<MqttConnection*>(home->find(self));
          if (me == nullptr) return;
          me->kept_->order->check = Ordering::Check::waits;
          me->kept_->order->until_seq = look.last_seq;
          me->kept_->order->was_refused = false;
          me->tend_order();
        });
  }));
}

// After a no, the question is repeated only while the queue has a request to serve: else the answer would be the same. While
// the consumer is paused, it is repeated once a second.
void MqttConnection::ask_if_drained() {
  Ordering& own = *kept_->order;
  if (own.is_asking || (own.was_refused && kept_->puller.is_due() && kept_->generation != 0))
    return;
  if (kept_->generation == 0) {
    if (!realm_->queues().memory().has_after(session().consumer, kept_->last_seq)) end_check();
    return;
  }
  if (own.was_refused && own.asked_at_seq == kept_->last_seq) {
    if (std::exchange(own.asks_later, true)) return;
    return api().in_a_second(on_me([](MqttConnection& device) {
      if (device.kept_->order == nullptr) return;
      device.kept_->order->asks_later = device.kept_->order->was_refused = false;
      device.tend_soon();
    }));
  }
  own.is_asking = true;
  own.asked_at_seq = kept_->last_seq;
  Queues::ask_if_drained(
      api(), session().consumer,
      [home = &reactor_, self = origin(), position = own.until_position](bool is_drained) {
        auto* const device = static_cast<MqttConnection*>(home->find(self));
        if (device == nullptr) return;
        Ordering& then = *device->kept_->order;
        then.is_asking = false;
        device->tend_soon();
        if (then.check != Ordering::Check::waits || then.until_position != position) return;
        then.was_refused = !is_drained;
        if (is_drained) device->end_check();
      });
}

// Perhaps inside a delivery.
void MqttConnection::end_check() {
  kept_->order->check = Ordering::Check::none;
  send_released(kept_->order->messages.release_until(kept_->order->until_position));
}

}  // namespace pipit::mqtt
