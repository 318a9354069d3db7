// What a device is sent: messages of its subscriptions, retained ones, and those that waited until it had acknowledged
// others.
#include <algorithm>
#include <cstring>
#include <optional>
#include <utility>
#include <vector>

#include "protocol/headers.h"
#include "protocol/mqtt/topics.h"
#include "protocol/subject.h"
#include "protocol/to_size.h"
#include "server/broker/backpressure/slow_consumer.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/mqtt/across_links.h"
#include "server/mqtt/message_headers.h"
#include "server/mqtt/mqtt_connection.h"
#include "server/mqtt/own_copy.h"
#include "server/mqtt/service.h"

namespace pipit::mqtt {

using proto::mqtt::PublishHead;

namespace {

// Bytes pending after which a device is flushed within a turn.
constexpr size_t kFlushedEarly = 64 * 1024;
constexpr int64_t kOwnDelayMs = 1000;

bool is_imported(std::string_view headers, uint8_t qos) {
  return headers.size() > plain_headers(qos).size() &&
         proto::header_value(headers, kImportedHeader);
}

}  // namespace

// A client gets one copy for all its filters that match, with the highest QoS of them.
Delivered MqttConnection::deliver(const router::SubRef& ref, const proto::Message& message,
                                  const net::SlabRef& slab, uint64_t origin_cid) {
  if (kept_ != nullptr && ref.generation == kept_->generation) return deliver_stored(message, slab);
  SubscriptionRecord* const sub = wanted(ref, message.subject, origin_cid);
  if (sub == nullptr) return Delivered::no;
  const Granted& granted = granted_[sub->slot];
  if (!is_for(granted, message.subject, origin_cid == cid_)) return Delivered::no;
  const bool by_device = (origin_cid & kStoresOwnMessages) != 0;
  uint8_t published = qos_by_link(message, origin_cid);
  if (by_device)
    published = message.header_size > 0 ? qos_in(message.headers()).value_or(0) : uint8_t{0};
  else if (published == 0 && (granted.qos > 0 || granted.way != Way::live || overlaps_) &&
           ref.import == 0 && realm_->is_in_stream(reactor_, message))
    published = 1;
  // The queues of an account have only what is published in it.
  const bool is_queued =
      published > 0 && ref.import == 0 && !(by_device && is_imported(message.headers(), published));
  // The seat of the session is the member of the group for this one.
  if (granted.shared && is_queued && granted.way == Way::queue) return Delivered::no;

  Sending sending{message, slab};
  sending.is_imported = ref.import != 0;
  sending.is_fresh = true;
  bool is_wanted = false, comes_by_queue = false, may_come_by_queue = false;
  const auto count = [&](const Granted& each) {
    const Way way = is_queued ? each.way : Way::live;
    comes_by_queue = comes_by_queue || way == Way::queue;
    may_come_by_queue = may_come_by_queue || way == Way::joins;
    if (way == Way::queue || (way == Way::joins && !each.shared)) return false;
    is_wanted = true;
    if (way == Way::live) sending.qos = std::max(sending.qos, std::min(published, each.qos));
    sending.retain =
        sending.retain || (each.retain_as_published && (by_device || (origin_cid & kOfLink) != 0) &&
                           is_marked_retained(message.headers()));
    return each.id != 0;
  };
  std::vector<uint32_t> ids;
  if (!overlaps_ || granted.shared) {
    if (count(granted)) sending.subscription_ids = {&granted.id, 1};
  } else {
    if (last_slab_ && last_slab_.get() == slab.get() && last_body_ == message.body().data())
      return Delivered::yes;
    // While it is held, nobody writes another message to the same place.
    last_slab_ = slab.share();
    last_body_ = message.body().data();
    reactor_.mark_dirty(*this);
    if (count(granted)) ids.push_back(granted.id);
    for_candidates(message.subject, [&](const SubscriptionRecord& other) {
      const Granted& each = granted_[other.slot];
      if (&other != sub && !each.shared && is_for(each, message.subject, origin_cid == cid_) &&
          proto::matches(other.subject(), message.subject) && count(each))
        ids.push_back(each.id);
    });
    sending.subscription_ids = ids;
  }
  const bool is_ordered = kept_ != nullptr && kept_->order != nullptr;
  if (comes_by_queue || may_come_by_queue || is_ordered || waiting_ != nullptr || sending.qos > 0)
    sending.sender = sender_of(message, origin_cid);
  const bool is_live = is_wanted && !comes_by_queue;
  if (!is_live && (sending.sender == kNoSender || !(comes_by_queue || may_come_by_queue)))
    return Delivered::yes;

  Delivered result = Delivered::yes;
  const size_t size = is_live ? message.payload.size() : 0;
  const auto max_pending = to_size(reactor_.settings().options.max_pending);
  // A client that keeps reading loses the order rather than its connection.
  if (is_ordered && kept_->order->messages.bytes() > max_pending / 4) [[unlikely]] {
    send_released(kept_->order->messages.release_until(UINT64_MAX));
    if (closing_) return Delivered::no;
  }
  const size_t held = is_ordered ? kept_->order->messages.bytes() : 0;
  if (outbound_.pending() + (waiting_ == nullptr ? 0 : waiting_->bytes) + held + size >
      max_pending / 4 * 3) [[unlikely]] {
    if (!blocked_ && !outbound_.empty()) write_pending();
    result = check_pending(*this, pending_bytes() + size);
    if (result == Delivered::no) return result;
  }
  if (!is_live) {
    order().expect(sending.sender, content_key(message.subject, message.body()));
    return result;
  }
  if (is_queued && !granted.shared && kept_ != nullptr && kept_->moved && kept_->moved->is_open)
    kept_->moved->keys.insert(content_key(message.subject, message.body()));
  send_or_keep(sending);
  count_out(*sub, message.reply, message.body().size());
  return result;
}

Sender MqttConnection::sender_of(const proto::Message& message, uint64_t origin_cid) {
  return service_.senders().find(reactor_.index(), message.headers(), origin_cid);
}

// A subscription that imports a stream is in the trie of its own account, too.
std::vector<SubscriptionRecord*> MqttConnection::look_up(std::string_view subject) {
  std::vector<SubscriptionRecord*> found;
  const router::MatchRef match = account().interest.match(subject);
  if (!match) return found;
  const auto take = [&](const router::SubRef& ref) {
    if (ref.connection != slot_ || ref.reactor != reactor_.index() || ref.import != 0) return;
    if (SubscriptionRecord* const sub = subscriptions_.at(ref.sub, ref.generation))
      found.push_back(sub);
  };
  std::ranges::for_each(match->plain, take);
  for (const router::QueueGroup& group : match->groups) std::ranges::for_each(group.members, take);
  return found;
}

DueMessage MqttConnection::due_of(const Sending& sending, HeldMessage held) {
  return {std::move(held),    {sending.subscription_ids.begin(), sending.subscription_ids.end()},
          sending.stream_seq, sending.packet_id,
          sending.qos,        sending.retain,
          sending.duplicate,  sending.is_state,
          sending.sender};
}

DueMessage MqttConnection::copy_to_keep(const Sending& sending) {
  // A small message shares its slab with many others, which the limit for pending bytes does not count.
  const bool copies = sending.is_imported ||
                      (!sending.is_state && sending.message.body().size() <= kInlinePayloadMax);
  return due_of(sending, copies ? own_copy(sending.message)
                                : HeldMessage{sending.message, sending.slab.share()});
}

MqttConnection::Sending MqttConnection::sending_of(const DueMessage& due) {
  return {due.held.message,     due.held.slab,  due.qos,       due.retain,
          due.subscription_ids, due.stream_seq, due.packet_id, due.duplicate,
          due.is_state,         false,          due.sender};
}

// Only a live message with QoS 0 may pass those that wait. It passes none of its own sender, and no retained one: that may be older.
void MqttConnection::send_or_wait(const Sending& sending) {
  const bool in_order = waiting_ == nullptr ||
                        (sending.qos == 0 && sending.stream_seq == 0 && !sending.is_state &&
                         waiting_->states == 0 && !waiting_->of_senders.contains(sending.sender));
  // Stored messages follow the pace of the client, so that answers such as PINGRESP do not wait behind megabytes.
  const bool is_stored = sending.is_state || sending.stream_seq != 0;
  if (in_order && may_send(sending.qos, sending.stream_seq) && (!is_stored || !blocked_))
    return transmit(sending);
  keep(copy_to_keep(sending));
}

void MqttConnection::keep(DueMessage due) {
  if (waiting_ == nullptr) waiting_ = std::make_unique<Waiting>();
  waiting_->bytes += due.weight();
  waiting_->states += due.is_state;
  if (due.sender != kNoSender) ++waiting_->of_senders[due.sender];
  waiting_->messages.push_back(std::move(due));
  reactor_.mark_dirty(*this);
}

bool MqttConnection::may_send(uint8_t qos, uint64_t stream_seq) const {
  if (qos == 0) return true;
  if (flights_.size() >= window_) return false;
  if (stream_seq == 0) return true;
  const uint16_t packet_id = packet_id_of(stream_seq);
  const std::span<const Release> releases = session().releases();
  return std::ranges::find(flights_, packet_id, &InflightMessage::packet_id) == flights_.end() &&
         std::ranges::find(releases, packet_id, &Release::packet_id) == releases.end();
}

void MqttConnection::transmit(const Sending& sending) {
  // count_out() does this for a message that comes live.
  if (rights_.get() != nullptr &&
      (sending.stream_seq != 0 || sending.is_state || sending.duplicate)) {
    const std::string_view reply = reply_of(sending.message.headers(), sending.message.reply);
    rights_.expect_answer(reply, reactor_);
  }
  uint16_t packet_id = sending.packet_id;
  if (sending.qos > 0 && packet_id == 0)
    packet_id = sending.stream_seq != 0 ? packet_id_of(sending.stream_seq) : next_packet_id();
  if (!write_publish(sending, packet_id) || sending.qos == 0) {
    if (sending.stream_seq != 0) settle(sending.stream_seq);
    return;
  }
  flights_.push_back({sending.stream_seq, packet_id, sending.qos});
  if (kept_ == nullptr || sending.stream_seq != 0) return;
  DueMessage& copy = session().make_unfinished().due.emplace_back(
      due_of(sending, sending.is_state ? HeldMessage{sending.message, sending.slab.share()}
                                       : own_copy(sending.message)));
  copy.packet_id = packet_id;
  copy.duplicate = true;
}

bool MqttConnection::may_send_waiting() const {
  if (waiting_ == nullptr) return false;
  const DueMessage& next = waiting_->messages.front();
  return may_send(next.qos, next.stream_seq);
}

// Outside of deliveries.
void MqttConnection::send_waiting() {
  if (closing_) return;
  while (may_send_waiting() && !blocked_) {
    const DueMessage next = std::move(waiting_->messages.front());
    waiting_->messages.pop_front();
    waiting_->bytes -= next.weight();
    if (next.sender != kNoSender && --waiting_->of_senders[next.sender] == 0)
      waiting_->of_senders.erase(next.sender);
    waiting_->states -= next.is_state;
    if (waiting_->messages.empty()) waiting_.reset();
    transmit(sending_of(next));
  }
  if (kept_ != nullptr) tend_soon();
}

uint16_t MqttConnection::next_packet_id() {
  const auto is_taken = [this](uint16_t id) {
    return std::ranges::find(flights_, id, &InflightMessage::packet_id) != flights_.end() ||
           (kept_ != nullptr && std::ranges::find(session().releases(), id, &Release::packet_id) !=
                                    session().releases().end());
  };
  // A client that acknowledges faster than the disk writes may leave none free. Then it gets one that it has completed.
  for (uint32_t tries = 0;; ++tries) {
    if (++last_packet_id_ == 0) last_packet_id_ = kLastQueuedId + 1;
    if (!is_taken(last_packet_id_)) return last_packet_id_;
    if (tries >= kLastQueuedId &&
        std::ranges::find(flights_, last_packet_id_, &InflightMessage::packet_id) == flights_.end())
      return last_packet_id_;
  }
}

bool MqttConnection::write_publish(const Sending& sending, uint16_t packet_id) {
  const proto::Message& message = sending.message;
  const std::optional<int64_t> expiry = expiry_in(message.headers());
  const int64_t now_ms = expiry ? unix_time_ms() : 0;
  // The server's own delay, such as that of the disk, does not count: else a message that expires after 0 s would reach nobody.
  const bool is_expired = expiry && *expiry + (sending.is_fresh ? kOwnDelayMs : 0) <= now_ms;
  // A client that may have a message with QoS 2 has to hear the end of it.
  if (is_expired && !(sending.duplicate && sending.qos == 2)) return false;
  const bool simple = proto::mqtt::is_simple_subject(message.subject);
  const std::string odd = simple ? std::string() : proto::mqtt::topic_of_subject(message.subject);
  const size_t topic_size = simple ? message.subject.size() : odd.size();
  const std::string_view body = message.body();
  std::string rest;  // between topic and payload
  if (packet_id != 0) {
    rest += static_cast<char>(packet_id >> 8);
    rest += static_cast<char>(packet_id);
  }
  if (version_ == Version::v5) {
    proto::mqtt::PropertyWriter properties;
    append_properties(message.headers(), message.reply, now_ms, sending.stream_seq != 0,
                      properties);
    for (const uint32_t id : sending.subscription_ids)
      properties.number(proto::mqtt::Property::subscription_id, id);
    properties.append_to(rest);
  }
  if (topic_size > proto::mqtt::kMaxText ||
      2 + topic_size + rest.size() + body.size() > proto::mqtt::kMaxBody)
    return false;
  const PublishHead head =
      proto::mqtt::publish_head(sending.qos, sending.retain, sending.duplicate && sending.qos > 0,
                                topic_size, rest.size() + body.size());
  const size_t size = head.size + topic_size + rest.size() + body.size();
  if (max_packet_ != 0 && size > max_packet_) return false;
  ChunkPool& chunks = reactor_.chunks();
  const bool copy = outbound_.better_copied(sending.slab, body.size());
  char* const begin = outbound_.room(size - (copy ? 0 : body.size()), chunks);
  char* out = begin;
  const auto put = [&out](std::string_view text) {
    if (!text.empty()) std::memcpy(out, text.data(), text.size());
    out += text.size();
  };
  put({head.bytes, head.size});
  if (simple) {
    put(message.subject);
    std::replace(out - message.subject.size(), out, '.', '/');
  } else {
    put(odd);
  }
  put(rest);
  if (copy) put(body);
  outbound_.commit(static_cast<size_t>(out - begin));
  if (!copy) outbound_.slice(sending.slab, body, chunks);
  reactor_.mark_dirty(*this);
  if (outbound_.pending() >= kFlushedEarly && !blocked_) write_pending();
  return true;
}

}  // namespace pipit::mqtt
