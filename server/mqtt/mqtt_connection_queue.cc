// The queue of a session that outlives its connection (queues.h), as its device uses it. It asks for as many messages as it
// may have unacknowledged, and sends them in the order of their sequences. Also the acknowledgements of all that it sends.
//
// A new connection first gets the unacknowledged messages again, the oldest first. Packet ids follow from sequences.
//
// A subscription that moves to the queue gets messages live until the queue takes them, and for one more round through
// all reactors (JsApiClient::after_publishes), because a message that has missed the queue may still be on its way.
#include <algorithm>
#include <functional>
#include <utility>

#include "jetstream/store/limit_sizes.h"
#include "protocol/jetstream/ack_subject.h"
#include "protocol/short_hash.h"
#include "protocol/subject.h"
#include "protocol/to_size.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/mqtt/message_headers.h"
#include "server/mqtt/mqtt_connection.h"
#include "server/mqtt/own_copy.h"
#include "server/mqtt/service.h"
#include "server/mqtt/sessions/filters.h"
#include "transport/loop.h"

namespace pipit::mqtt {

using proto::mqtt::Packet;

JsApiClient& MqttConnection::api() { return realm_->api(reactor_); }

// Calls `then` with this device, outside of deliveries, unless it has closed.
std::function<void()> MqttConnection::on_me(std::function<void(MqttConnection&)> then) {
  return [home = &reactor_, self = origin(), then = std::move(then)] {
    if (Endpoint* const found = home->find(self)) then(static_cast<MqttConnection&>(*found));
  };
}

// ---- The session.

// After CONNACK.
void MqttConnection::resume() {
  Session& own = session();
  own.expiry_s = session_expiry_s_;
  const Origin self = origin();
  realm_->upkeep().seats().be_present(own.client_id, own.collected, &self);
  kept_->resumed_ns = net::Loop::unix_ns();
  (void)note_readable();
  if (!own.consumer.empty()) order().begin_backlog(kept_->resumed_ns);
  for (const SessionSubscription& sub : own.subscriptions) {
    const Reason why = add_filter({sub.filter, sub.qos, sub.no_local, sub.retain_as_published, 2},
                                  sub.id, sub.by_queue ? Way::queue : Way::live);
    // Without the filter, the connection would drop the queued messages that match it.
    if (why == Reason::quota_exceeded)
      return fail(why,
                  "memory_limit leaves no room for the " +
                      std::to_string(own.subscriptions.size()) +
                      " filters of its session now; the session and its messages are kept",
                  proto::CloseReason::kicked);
  }
  (void)leave_denied_groups();
  // The client may remember ids of messages that a restart has lost.
  last_packet_id_ = static_cast<uint16_t>(kLastQueuedId + reactor_.now_ns() % (kLastQueuedId - 1));
  for (const Release& release : own.releases()) {
    if (release.is_completed) continue;
    flights_.push_back({release.stream_seq, release.packet_id, 2, true});
    send(acknowledgement(Packet::pubrel, version_, release.packet_id, Reason::success));
  }
  if (own.unfinished != nullptr)
    for (const DueMessage& due : std::exchange(own.unfinished->due, {})) send_inherited(due);
  if (!closing_) save_session(nullptr);
}

void MqttConnection::send_inherited(const DueMessage& due) {
  if (!may_inherit(due.held.message.subject)) return;
  if (!due.follows_queue) return send_or_wait(sending_of(due));
  // The queue may have the retained message that has replaced this one.
  const std::vector<RetainedRef> now = realm_->retained().find(due.held.message.subject);
  if (!due.is_state || (!now.empty() && now.front()->held.slab.get() == due.held.slab.get()))
    send_or_keep(sending_of(due));
}

// For a message of an earlier connection, which may have had another user or other rights.
bool MqttConnection::may_inherit(std::string_view subject) const {
  return rights_.get() == nullptr ||
         (rights_.get()->may_subscribe(subject, {}) && rights_.get()->may_receive(subject, {}));
}

void MqttConnection::save_session(
    std::function<void(MqttConnection&, const std::string& queue_error)> then,
    const FilterChanges* changes) {
  std::function<void(const OpenSession::Saved&)> done =
      [home = &reactor_, self = origin(), then = std::move(then)](const OpenSession::Saved& saved) {
        auto* const device = static_cast<MqttConnection*>(home->find(self));
        if (device == nullptr) return;
        const std::string& error =
            saved.queue_error.empty() ? saved.record_error : saved.queue_error;
        if (!error.empty()) device->save_later();
        if (!error.empty() && device->refusals_ < kRefusalsLogged) {
          ++device->refusals_;
          device->say(LogLevel::error, "the session could not be stored yet: " + error);
        }
        if (saved.is_other_queue) {
          device->close_queue();
          device->kept_->last_seq = 0;
        }
        device->open_queue();
        if (then) then(*device, saved.queue_error);
      };
  if (changes == nullptr) return kept_->open->save(std::move(done));
  kept_->open->save(*changes, std::move(done));
}

// A device that has not sent CONNACK yet is asked again.
void MqttConnection::save_anew() {
  if (state_ != State::open) return;
  if (kept_ != nullptr) return save_session(nullptr);
  realm_->sessions().confirm(details().name, realm_->queues().remakes());
}

void MqttConnection::save_later() {
  if (std::exchange(kept_->saves_again, true)) return;
  tend_soon();
  api().in_a_second(on_me([](MqttConnection& device) {
    device.kept_->saves_again = false;
    device.save_session(nullptr);
  }));
}

// The connection has ended. What the client has not acknowledged comes again when it is back.
void MqttConnection::leave_session() {
  // A client that subscribes on each connection would else pile up retained messages that it never gets to.
  constexpr size_t kMostDue = 1024;
  close_queue();
  Session& own = session();
  realm_->queues().memory().leave(own.consumer);
  if (state_ == State::open) own.expiry_s = session_expiry_s_;
  for (const uint64_t seq : std::exchange(kept_->settled, {}))
    realm_->queues().acknowledge(api(), own.consumer, seq);
  for (const InflightMessage& flight : flights_)
    if (flight.stream_seq != 0 && flight.qos == 2 && !flight.received)
      own.make_unfinished().unanswered.push_back(flight);
  if (kept_->order != nullptr)
    for (DueMessage& due : kept_->order->messages.release_until(UINT64_MAX)) {
      due.follows_queue = true;
      keep(std::move(due));
    }
  if (const std::unique_ptr<Waiting> waiting = std::move(waiting_))
    for (DueMessage& due : waiting->messages) {
      if (due.stream_seq != 0 && due.qos == 2 && due.duplicate)
        own.make_unfinished().unanswered.push_back(
            {due.stream_seq, packet_id_of(due.stream_seq), 2});
      if (due.stream_seq != 0 || due.qos == 0 ||
          (own.make_unfinished().due.size() >= kMostDue && !due.duplicate))
        continue;
      if (!due.is_state) due.held = own_copy(due.held.message);
      own.make_unfinished().due.push_back(std::move(due));
    }
  kept_->open->end();
}

// ---- The queue.

std::string MqttConnection::inbox() const {
  return "$MQTT.sub." + std::to_string(number()) + "." + std::to_string(kept_->generation);
}

// The queue sends nothing between the look and the first request, as earlier requests have no listener any more.
void MqttConnection::open_queue() {
  if (kept_->queue != Kept::Queue::closed) return;
  if (session().consumer.empty()) return rewind_queue(nullptr);
  kept_->queue = Kept::Queue::opens;
  realm_->queues().look(api(), {session().consumer},
                        [home = &reactor_, self = origin()](const QueueStats& look) {
                          auto* const device = static_cast<MqttConnection*>(home->find(self));
                          if (device == nullptr || device->kept_->queue != Kept::Queue::opens)
                            return;
                          device->kept_->queue = Kept::Queue::closed;
                          const QueueState* const queue = look.find(device->session().consumer);
                          if (queue == nullptr) return device->save_later();
                          device->rewind_queue(queue);
                        });
}

// Null: the session has none.
void MqttConnection::rewind_queue(const QueueState* queue) {
  kept_->open->settle_releases(queue == nullptr ? UINT64_MAX : queue->delivered_seq);
  // The client may have these, and they do not come again: it has to hear that their ids are free.
  if (session().unfinished != nullptr)
    std::erase_if(session().unfinished->unanswered, [&](const InflightMessage& flight) {
      if (queue != nullptr && std::ranges::binary_search(queue->unacknowledged, flight.stream_seq,
                                                         {}, &QueueState::Sent::stream_seq))
        return false;
      flights_.push_back({flight.stream_seq, flight.packet_id, 2, true});
      kept_->open->release(flight);
      return true;
    });
  tend_soon();
  if (queue == nullptr) return;
  realm_->queues().rewind(api(), *queue);
  kept_->queue = Kept::Queue::open;
  if (realm_->queues().is_kept()) {
    // It is no subscription of the client, so its rights and limits do not apply, and monitoring does not show it.
    kept_->generation = reactor_.next_generation();
    account().interest.insert(inbox(), {}, {slot_, 0, kept_->generation, reactor_.index()});
  }
  ask_for_more();
}

void MqttConnection::close_queue() {
  if (kept_->generation != 0)
    account().interest.remove(inbox(), {}, {slot_, 0, kept_->generation, reactor_.index()});
  kept_->generation = kept_->asked = 0;
  kept_->queue = Kept::Queue::closed;
}

// A long queue of large messages must not make a slow consumer of the client. Under `memory_limit`, all clients may come
// back at once, each to a long queue.
size_t MqttConnection::bytes_ahead() const {
  const auto clients = static_cast<uint64_t>(
      std::max<int64_t>(broker_.connections.load(std::memory_order_relaxed), 1));
  const auto most = static_cast<uint64_t>(reactor_.settings().options.max_pending / 8);
  return js::store::sizes::kMqttSentAhead.within(broker_.memory.limit(), to_size(most), clients);
}

// Outside of deliveries.
void MqttConnection::ask_for_more() {
  if (kept_->queue != Kept::Queue::open || kept_->asked > 0 || closing_) return;
  const size_t taken = flights_.size() + (waiting_ == nullptr ? 0 : waiting_->messages.size());
  if (taken >= window_) return;
  const size_t free = window_ - taken;
  const Options& options = reactor_.settings().options;
  const size_t ahead = bytes_ahead();
  const bool has_limit = broker_.memory.limit() != 0;
  // Held messages do not count, because they wait for the queue.
  kept_->is_ahead =
      SocketEndpoint::pending_bytes() + (waiting_ == nullptr ? 0 : waiting_->bytes) > ahead;
  if (kept_->is_ahead) return;
  if (kept_->generation == 0) return take_from_memory(free, has_limit ? ahead : SIZE_MAX);
  constexpr size_t kMostBesidePayload = 256 * 1024;
  // Messages whose ack_wait is over come first, and must not use up the request.
  kept_->asked = std::exchange(kept_->repeats, false) ? window_ : static_cast<uint32_t>(free);
  kept_->asked_bytes = std::max(ahead, to_size(options.max_payload) + kMostBesidePayload);
  // Only a message that has not fit is asked for without the small limit.
  if (has_limit && std::exchange(kept_->got_none, true))
    kept_->asked = 1;
  else if (has_limit)
    kept_->asked_bytes = ahead;
  Queues::ask(api(), session().consumer, kept_->asked, kept_->asked_bytes, inbox());
}

void MqttConnection::close_as_slow(std::string_view why) {
  fail(Reason::quota_exceeded, "its queue is the longest: " + std::string(why),
       proto::CloseReason::slow_consumer_pending);
}

void MqttConnection::take_from_memory(size_t count, size_t bytes) {
  const auto wake = [home = &reactor_, again = on_me([](MqttConnection& me) {
                                         me.ask_for_more();
                                       })] { home->mailbox().post(again); };
  const auto taken =
      std::make_shared<const std::vector<MemoryQueues::Queued>>(realm_->queues().memory().take(
          session().consumer, kept_->last_seq, count, bytes, origin(), wake));
  if (taken->empty()) return;
  kept_->asked = 1;
  // The live copies may still be in the mailbox. A posted task runs after them.
  reactor_.mailbox().post(on_me([taken](MqttConnection& me) {
    me.kept_->asked = 0;
    for (const MemoryQueues::Queued& next : *taken)
      me.take_queued(next.held.message, next.held.slab, next.seq, next.stored_ns, next.was_taken);
  }));
}

Delivered MqttConnection::deliver_stored(const proto::Message& message, const net::SlabRef& slab) {
  if (closing_) return Delivered::no;
  const js::AckPlace place = js::parse_ack_subject(message.reply).value_or(js::AckSubject());
  if (place.stream_seq == 0 || !message.subject.starts_with(kQueueSubjects)) {
    const Queues::Status status = Queues::status_in(message.headers());
    if (status == Queues::Status::no_bytes_left) {
      kept_->asked = 0;
      tend_soon();
    }
    // The consumer was deleted, or JetStream ends.
    if (status == Queues::Status::failed)
      reactor_.mailbox().post(on_me([generation = kept_->generation](MqttConnection& device) {
        if (device.kept_->generation != generation) return;
        device.close_queue();
        device.save_later();
      }));
    return Delivered::yes;
  }
  kept_->got_none = false;
  kept_->asked_bytes -= std::min(Queues::size_of(message), kept_->asked_bytes);
  kept_->asked = kept_->asked == 0 || kept_->asked_bytes == 0 ? 0 : kept_->asked - 1;
  proto::Message own = message;
  own.subject.remove_prefix(kQueueSubjects.size());
  own.reply = {};
  take_queued(own, slab, place.stream_seq, place.ts_ns, place.deliveries > 1);
  return Delivered::yes;
}

// Perhaps inside a delivery.
void MqttConnection::take_queued(const proto::Message& message, const net::SlabRef& slab,
                                 uint64_t seq, int64_t stored_ns, bool duplicate) {
  if (closing_) return;
  tend_soon();
  proto::Message own = message;
  bool shared = false;
  if (own.subject.starts_with(kOwnSubjects)) {
    const std::string prefix = own_prefix(Queues::hash_in(session().consumer));
    shared = own.subject.starts_with(prefix) && own.subject.size() > prefix.size();
    if (!shared) return settle(seq);
    own.subject.remove_prefix(prefix.size());
  }
  Sending sending{own, slab};
  sending.stream_seq = seq;
  sending.duplicate = duplicate;
  if (seq <= kept_->last_seq) {
    // ack_wait is over. Version 5 allows no second copy on the same connection.
    kept_->repeats = true;
    const auto flight = std::ranges::find(flights_, seq, &InflightMessage::stream_seq);
    if (flight == flights_.end() || flight->received || version_ == Version::v5) return;
    // A client on a slow line has not got to the message yet, and a copy would only slow it down.
    const int64_t ack_wait_ns = reactor_.settings().options.mqtt.ack_wait_ns;
    if (blocked_ ||
        (seq > kept_->answered_seq && reactor_.now_ns() - kept_->answered_ns < ack_wait_ns))
      return;
    std::vector<uint32_t> none;
    (void)match_queued(sending, shared, none);
    sending.qos = flight->qos;
    (void)write_publish(sending, flight->packet_id);
    return;
  }
  kept_->last_seq = seq;
  sending.sender = sender_of_text(sender_in(own.headers()));
  MessageOrder::Arrival arrival;
  if (kept_->order != nullptr && !shared)
    arrival = order().arrive(sending.sender, content_key(own.subject, own.body()), stored_ns);
  sending.is_fresh = stored_ns >= kept_->resumed_ns;
  send_released(arrival.before);
  send_queued(sending, shared);
  send_released(arrival.after);
}

void MqttConnection::send_queued(Sending sending, bool shared) {
  const proto::Message& own = sending.message;
  const uint64_t seq = sending.stream_seq;
  Session& kept = session();
  // The client has it already. tend_queue() tells the queue.
  if (std::ranges::find(kept.releases(), seq, &Release::stream_seq) != kept.releases().end())
    return;
  std::vector<uint32_t> ids;
  bool is_wanted = match_queued(sending, shared, ids) && !was_sent_live(sending);
  // A message that went with QoS 2 ends with it, whatever has become of the subscription.
  if (kept.unfinished != nullptr &&
      std::erase_if(kept.unfinished->unanswered,
                    [seq](const InflightMessage& each) { return each.stream_seq == seq; })) {
    if (!is_wanted && !may_inherit(own.subject)) return release_unsent(seq);
    sending.qos = 2;
    is_wanted = true;
  }
  if (!is_wanted ||
      (!shared && rights_.get() != nullptr && !rights_.get()->may_receive(own.subject, {})))
    return settle(seq);
  sending.subscription_ids = ids;
  stats_.count_out(own.body().size());
  send_or_wait(sending);
}

// The client may have this message with QoS 2, and must not get it again: it hears that the id is free.
void MqttConnection::release_unsent(uint64_t seq) {
  const InflightMessage flight{seq, packet_id_of(seq), 2, true};
  flights_.push_back(flight);
  kept_->open->begin_write();
  reactor_.mailbox().post([open = kept_->open, flight] {  // outside of the delivery
    open->release(flight);
    open->end_write();
  });
}

// False: no subscription wants it. One may have ended since, or have begun later.
bool MqttConnection::match_queued(Sending& sending, bool shared, std::vector<uint32_t>& ids) {
  const std::string_view subject = sending.message.subject, headers = sending.message.headers();
  const uint8_t published = std::max<uint8_t>(qos_in(headers).value_or(1), 1);
  const bool is_own = sender_in(headers) == Queues::hash_in(session().consumer);
  const int64_t missed_ns = missed_at(headers).value_or(0);
  const std::string_view group = shared ? group_in(headers) : std::string_view();
  bool is_wanted = false;
  for_candidates(subject, [&](SubscriptionRecord& record) {
    const Granted& granted = granted_[record.slot];
    if (granted.shared != shared || (shared && is_wanted) || !is_for(granted, subject, is_own) ||
        !proto::matches(record.subject(), subject))
      return;
    // Earlier releases have stored only the queue.
    if (!group.empty() && group != record.group() && group != record.queue()) return;
    if (shared && rights_.get() != nullptr && !rights_.get()->may_receive(subject, record.queue()))
      return;
    const std::string_view filter = record.sid().substr(0, record.sid().size() - granted.parent);
    const auto sub = session().subscriptions.find(filter);
    if (sub == session().subscriptions.end()) return;
    if (sub->by_queue && sending.stream_seq > sub->after_seq &&
        (missed_ns == 0 || missed_ns >= sub->since_ns)) {
      is_wanted = true;
      sending.qos = std::max(sending.qos, std::min(published, granted.qos));
    } else if (sub->by_queue || shared) {
      return;
    }
    ++record.delivered;
    sending.retain = sending.retain || (granted.retain_as_published && is_marked_retained(headers));
    if (granted.id != 0) ids.push_back(granted.id);
  });
  return is_wanted;
}

bool MqttConnection::was_sent_live(const Sending& sending) {
  if (kept_->moved == nullptr) return false;
  if (sending.stream_seq > kept_->moved->until_seq) {
    kept_->moved.reset();
    return false;
  }
  std::unordered_multiset<uint64_t>& keys = kept_->moved->keys;
  const auto found = keys.find(content_key(sending.message.subject, sending.message.body()));
  if (found == keys.end()) return false;
  keys.erase(found);
  return true;
}

// The queue may forget the message. Inside a delivery it cannot be told.
void MqttConnection::settle(uint64_t seq) {
  kept_->settled.push_back(seq);
  kept_->last_seq = std::max(kept_->last_seq, seq);
  tend_soon();
}

// Once for all that happens in this turn.
void MqttConnection::tend_soon() {
  kept_->has_work = true;
  reactor_.mark_dirty(*this);
}

void MqttConnection::tend_queue() {
  kept_->has_work = false;
  for (const uint64_t seq : std::exchange(kept_->settled, {}))
    realm_->queues().acknowledge(api(), session().consumer, seq);
  kept_->open->settle_releases(kept_->last_seq);
  ask_for_more();
  tend_order();
  reactor_.mailbox().publish();
}

// ---- Acknowledgements of the client.

void MqttConnection::note_answer(const InflightMessage& flight) {
  kept_->answered_seq = std::max(kept_->answered_seq, flight.stream_seq);
  kept_->answered_ns = reactor_.now_ns();
}

// PUBREC.
void MqttConnection::on_received(uint16_t packet_id) {
  const auto flight = std::ranges::find(flights_, packet_id, &InflightMessage::packet_id);
  const bool is_known = flight != flights_.end();
  if (kept_ == nullptr || (!is_known && packet_id > kLastQueuedId))
    return send(acknowledgement(Packet::pubrel, version_, packet_id,
                                is_known ? Reason::success : Reason::packet_id_not_found));
  // It answers a message of an earlier connection, which comes again.
  if (!is_known) return;
  if (!std::exchange(flight->received, true)) {
    note_answer(*flight);
    std::erase_if(session().make_unfinished().due,
                  [&](const DueMessage& due) { return due.packet_id == packet_id; });
    return kept_->open->release(*flight);
  }
  const auto release = std::ranges::find(session().releases(), packet_id, &Release::packet_id);
  if (release != session().releases().end() && release->is_saved)
    send(acknowledgement(Packet::pubrel, version_, packet_id, Reason::success));
}

void MqttConnection::on_releases(const std::vector<uint16_t>& saved) {
  for (const uint16_t packet_id : saved)
    send(acknowledgement(Packet::pubrel, version_, packet_id, Reason::success));
  send_waiting();
}

// PUBACK, PUBCOMP, or a PUBREC that refuses the message.
void MqttConnection::end_flight(uint16_t packet_id) {
  const auto found = std::ranges::find(flights_, packet_id, &InflightMessage::packet_id);
  if (found == flights_.end()) return;
  const InflightMessage flight = *found;
  flights_.erase(found);
  if (kept_ != nullptr) note_answer(flight);
  if (kept_ != nullptr && flight.received)
    kept_->open->complete(packet_id);
  else if (flight.stream_seq != 0)
    realm_->queues().acknowledge(api(), session().consumer, flight.stream_seq);
  else if (kept_ != nullptr)
    std::erase_if(session().make_unfinished().due,
                  [&](const DueMessage& due) { return due.packet_id == packet_id; });
  send_waiting();
}

}  // namespace pipit::mqtt
