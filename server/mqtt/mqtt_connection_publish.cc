// What a device publishes: each PUBLISH becomes a message of the account, with the header Nmqtt-Pub.
#include <algorithm>
#include <cstring>
#include <optional>
#include <utility>
#include <vector>

#include "jetstream/store/limit_sizes.h"
#include "protocol/mqtt/topics.h"
#include "protocol/quote.h"
#include "protocol/to_size.h"
#include "server/broker/broker.h"
#include "server/broker/publishing.h"
#include "server/broker/reactor.h"
#include "server/mqtt/across_links.h"
#include "server/mqtt/message_headers.h"
#include "server/mqtt/mqtt_connection.h"
#include "server/mqtt/own_copy.h"
#include "server/mqtt/service.h"
#include "server/mqtt/stream_queries.h"
#include "transport/loop.h"

namespace pipit::mqtt {

using proto::CloseReason;
using proto::mqtt::Packet;
using proto::mqtt::Property;
using proto::mqtt::PublishPacket;

namespace {

constexpr std::string_view kSystemTopics[] = {"$JS", "$MQTT", "$SYS"};
constexpr uint16_t kMaxAlias = 32;
constexpr size_t kMaxAliasBytes = 64 * 1024;
// A message that waits for the disk counts once, and once more for each unit of its bytes.
constexpr uint32_t kMaxUnstored = 1024;
constexpr std::string_view kNoRight = "not authorized";  // as StoredPublish::refusal

proto::mqtt::Reason reason_of(const std::string& store_error) {
  using proto::mqtt::Reason;
  if (store_error.empty()) return Reason::success;
  if (store_error == kNoRight) return Reason::not_authorized;
  return may_pass(store_error) ? Reason::quota_exceeded : Reason::unspecified_error;
}

// A large payload stays in the slab that it was read into, which `context` keeps alive.
void release_payload(void* context) { net::SlabRef(static_cast<net::Slab*>(context)).reset(); }

}  // namespace

bool MqttConnection::is_reserved(std::string_view topic, bool to_read) const {
  if (to_read && topic.starts_with("$SYS/broker/")) return false;
  if (topic.front() != '$' || reactor_.settings().options.mqtt.allow_system_topics) return false;
  // A bridge of Mosquitto reports its state there, and sets its will.
  if (topic == "$SYS/broker/connection/" + details().name + "/state") return false;
  const std::string_view first = topic.substr(0, topic.find('/'));
  return std::ranges::find(kSystemTopics, first) != std::end(kSystemTopics);
}

void MqttConnection::on_publish(uint8_t flags, std::string_view body) {
  PublishPacket packet;
  if (const Reason why = read_publish(flags, body, version_, packet); why != Reason::success)
    return fail(why,
                "a PUBLISH that is not valid, for example by a control character in its topic or "
                "properties");
  const bool has_only_alias = packet.topic.empty();
  if (!resolve_topic(packet)) return;
  if (max_payload_ >= 0 && packet.payload.size() > to_size(max_payload_))
    return fail(Reason::packet_too_large,
                "a payload of " + std::to_string(packet.payload.size()) + " bytes on " +
                    proto::quoted(packet.topic) + ": max_payload is " +
                    std::to_string(max_payload_),
                CloseReason::max_payload);
  if (packet.qos == 2 && reactor_.settings().options.mqtt.reject_qos2_publish)
    return fail(Reason::unsupported_qos, "a PUBLISH with QoS 2, which reject_qos2_publish forbids");
  stats_.count_in(packet.payload.size());
  if (has_only_alias) admission_.charge(0, packet.topic.size());
  publish_packet(packet);
}

// A topic may be named once and then by a number, its alias.
bool MqttConnection::resolve_topic(PublishPacket& packet) {
  const uint16_t alias = packet.properties.topic_alias;
  if (packet.properties.has(Property::topic_alias)) {
    if (alias == 0 || alias > kMaxAlias) {
      fail(Reason::invalid_topic_alias, "a topic alias beyond topic_alias_maximum");
      return false;
    }
    if (aliases_ == nullptr) aliases_ = std::make_unique<std::map<uint16_t, std::string>>();
    if (!packet.topic.empty() && packet.topic.size() <= kMaxAliasBytes) {
      (*aliases_)[alias] = packet.topic;
    } else if (const auto known = aliases_->find(alias); known != aliases_->end()) {
      packet.topic = known->second;
    }
  }
  if (proto::mqtt::is_valid_topic(packet.topic)) return true;
  fail(packet.topic.empty() ? Reason::protocol_error : Reason::invalid_topic_name,
       packet.topic.empty() ? "a PUBLISH without a topic" : "wildcards in the topic of a PUBLISH");
  return false;
}

void MqttConnection::publish_packet(const PublishPacket& packet) {
  // Who answers, a stream for example, would publish there in place of the device.
  const std::string_view response = packet.properties.response_topic;
  if (const bool own = is_reserved(packet.topic);
      own || (!response.empty() && is_reserved(response))) {
    refuse_publish({own ? packet.topic : response, {}, {}, {}, {}}, true);
    if (packet.qos == 1)
      (void)send_after_pubacks(
          acknowledgement(Packet::puback, version_, packet.packet_id, Reason::not_authorized),
          true);
    if (packet.qos == 2)
      send(acknowledgement(Packet::pubrec, version_, packet.packet_id,
                           version_ == Version::v5 ? Reason::not_authorized : Reason::success));
    return;
  }
  std::string reply;
  if (!response.empty()) {
    if (!proto::mqtt::is_valid_topic(response))
      return fail(Reason::protocol_error, "wildcards in a response topic");
    reply = proto::mqtt::subject_of_topic(response);
  }
  const std::string subject = proto::mqtt::subject_of_topic(packet.topic);
  std::string made;
  std::string_view headers = plain_headers(packet.qos);
  if ((packet.properties.seen | sender_rules_.any) != 0 || packet.retain) {
    made = headers_of(packet.qos, packet.properties, unix_time_ms());
    mark_response(made, reply);
    if (packet.retain) mark_retained(made);
    if ((sender_rules_.any | account_->inspects_headers()) != 0)
      if (std::optional<std::string> named = sender().rewrite_headers(made))
        made = std::move(*named);
    headers = made;
  }

  const Outgoing out{
      .subject = subject, .reply = reply, .headers = headers, .bytes = packet.payload};
  net::SlabRef own;
  proto::Message message;
  if (packet.payload.size() > kInlinePayloadMax) {
    own = net::make_slab(static_cast<uint32_t>(out.room(true)),
                         {&release_payload, inbound_.slab().share().detach()});
    TextCursor at{reinterpret_cast<char*>(own.bytes())};
    message = out.write(at, true);
  } else {
    const Composed composed = compose(out, reactor_.compose_area(), packet.qos == 2);
    message = composed.message;
    own = composed.own ? composed.own.share() : reactor_.compose_area().slab().share();
  }
  // Only PUBREC can carry the refusal. With allow_responses the check would use up a reply, so it runs at PUBREL then.
  if (packet.qos == 2 && version_ == Version::v5 && rights_.get() != nullptr &&
      rights_.get()->max_responses() == 0 && !received().contains(packet.packet_id)) {
    const HeldMessage* const other = mapped(message, own);
    const proto::Message& named = other == nullptr ? message : other->message;
    if (check_subjects(named, kByWire) != Refusal::none) {
      refuse_publish(named, true);
      return send(
          acknowledgement(Packet::pubrec, version_, packet.packet_id, Reason::not_authorized));
    }
  }
  // Only properties can be refused here, so this is version 5.
  if (packet.qos == 2 && sender_rules_.any != 0 && !received().contains(packet.packet_id) &&
      refuse_as_sender(message))
    return send(
        acknowledgement(Packet::pubrec, version_, packet.packet_id, Reason::not_authorized));
  if (packet.retain && packet.qos > 0 && refuse_retained(packet, message, own)) return;
  if (packet.qos == 2) return receive(packet.packet_id, {{message, std::move(own)}, packet.retain});
  std::vector<Share> shares;
  publish_one(message, own, packet.qos, packet.retain, shares);
  const uint16_t packet_id = packet.qos == 1 ? packet.packet_id : uint16_t{0};
  const std::shared_ptr<StoredPublish> publish =
      to_store(message, own, packet.qos, std::move(shares));
  if (publish == nullptr) {
    if (packet_id != 0)
      send(acknowledgement(Packet::puback, version_, packet_id, Reason::not_authorized));
    return;
  }
  // Only version 5 can refuse a message.
  publish->insists = packet_id != 0 && version_ != Version::v5;
  publish->done = [home = &reactor_, self = origin(), packet_id,
                   units = count_unstored(message)](const std::string& error) {
    auto* const device = static_cast<MqttConnection*>(home->find(self));
    if (device == nullptr) return;
    device->count_stored(units, error);
    if (packet_id != 0 && (error.empty() || device->version_ == Version::v5))
      device->send(acknowledgement(Packet::puback, device->version_, packet_id, reason_of(error)));
  };
  realm_->records().store(api(), publish);
}

std::shared_ptr<StoredPublish> MqttConnection::to_store(const proto::Message& message,
                                                        const net::SlabRef& slab, uint8_t qos,
                                                        std::vector<Share> shares) {
  // PUBACK packets have the order of the PUBLISH packets, however long each write takes. A will gets none.
  const bool gets_puback = qos == 1 && !closing_;
  const std::shared_ptr<StoredPublish> before = gets_puback ? unanswered() : nullptr;
  const bool has_to_wait = before != nullptr;
  if (refused_ ? !has_to_wait : qos == 0 && !is_retained_) return nullptr;
  auto publish = std::make_shared<StoredPublish>();
  publish->has_to_wait = has_to_wait;
  if (has_to_wait) before->next = publish;
  if (gets_puback) last_stored_ = publish;
  if (refused_) {
    if (version_ == Version::v5) publish->refusal = kNoRight;
    return publish;
  }
  publish->held = {message, slab.share()};
  publish->subject = mapped_subject().empty() ? message.subject : mapped_subject();
  if (is_retained_) publish->user = details().user;
  publish->from = sender_;
  publish->qos = qos;
  publish->to_queues = publish->to_outbox = qos > 0;
  publish->shares = std::move(shares);
  publish->to_retained = is_retained_;
  publish->insists = true;
  return publish;
}

std::shared_ptr<StoredPublish> MqttConnection::unanswered() const {
  std::shared_ptr<StoredPublish> last = last_stored_.lock();
  if (last != nullptr && last->is_answered()) last.reset();
  return last;
}

bool MqttConnection::send_after_pubacks(const std::string& answer, bool has_to_follow) {
  const std::shared_ptr<StoredPublish> before = unanswered();
  if (before == nullptr || (!has_to_follow && realm_->records().is_retrying())) {
    send(answer);
    return true;
  }
  pauses().pause(Pause::mqtt_session);
  const auto held = std::make_shared<std::string>(answer);
  const auto then = on_me([held](MqttConnection& device) { device.send_held_answer(*held); });
  const auto last = std::make_shared<StoredPublish>();
  last->is_over = last->has_to_wait = true;
  last->done = [home = &reactor_, then](const std::string&) { home->mailbox().post(then); };
  before->next = last;
  last_stored_ = last;
  if (!has_to_follow) answer_if_retrying(held);
  return false;
}

void MqttConnection::answer_if_retrying(const std::shared_ptr<std::string>& answer) {
  api().in_a_second(on_me([answer](MqttConnection& device) {
    if (device.realm_->records().is_retrying()) device.send_held_answer(*answer);
    if (!answer->empty()) device.answer_if_retrying(answer);
  }));
}

void MqttConnection::send_held_answer(std::string& answer) {
  if (answer.empty()) return;
  send(std::exchange(answer, {}));
  pauses().resume(Pause::mqtt_session);
}

// The JsApiClient that writes for all devices is never paused, so each of them pauses itself.
uint32_t MqttConnection::count_unstored(const proto::Message& message) {
  const size_t unit =
      js::store::sizes::kMqttUnstored.within(broker_.memory.limit(), 16 << 20) / kMaxUnstored;
  const auto units = static_cast<uint32_t>(1 + message.payload.size() / unit);
  unstored_ += units;
  if (unstored_ >= kMaxUnstored) pauses().pause(Pause::mqtt_store);
  if (reactor_.disk_is_behind()) pauses().wait_for_disk();
  // A full store is never behind, and its refusals free the messages only after this turn.
  if (MemoryGuard& memory = reactor_.memory();
      memory.has_limit() &&
      memory.slabs().bytes() > js::store::sizes::kMqttSlabs.of(broker_.memory.limit()) && !closing_)
    reactor_.hold_congested(*this);
  return units;
}

// Perhaps inside a delivery.
void MqttConnection::count_stored(uint32_t units, const std::string& error) {
  unstored_ -= units;
  if (unstored_ == 0) last_stored_.reset();  // frees its memory
  if (unstored_ <= kMaxUnstored / 2 && unstored_ + units > kMaxUnstored / 2)
    reactor_.mailbox().post(
        on_me([](MqttConnection& device) { device.pauses().resume(Pause::mqtt_store); }));
  if (!error.empty() && error != kNoRight && refusals_ < kRefusalsLogged) {
    ++refusals_;
    say(LogLevel::error, "a message could not be stored: " + error);
  }
}

ReceivedPublishes& MqttConnection::received() {
  if (kept_ != nullptr) return session().make_unfinished().received;
  if (received_ == nullptr) received_ = std::make_unique<ReceivedPublishes>();
  return *received_;
}

bool MqttConnection::has_room_to_receive(const ReceivedPublish& publish) {
  const auto size_of = [](const ReceivedPublish& each) {
    const proto::Message& message = each.held.message;
    return static_cast<int64_t>(message.subject.size() + message.reply.size() +
                                message.headers().size() + message.body().size());
  };
  int64_t room = receive_room_;
  if (room < size_of(publish)) {
    room = reactor_.settings().options.max_pending;
    for (const auto& [packet_id, each] : received()) room -= size_of(each);
  }
  room -= size_of(publish);
  receive_room_ = static_cast<uint32_t>(std::clamp<int64_t>(room, 0, UINT32_MAX));
  return room >= 0 || received().empty();
}

// A message with QoS 2 is published once, however often the PUBLISH comes.
void MqttConnection::receive(uint16_t packet_id, ReceivedPublish&& publish) {
  if (!received().contains(packet_id) && !has_room_to_receive(publish))
    return fail(Reason::quota_exceeded,
                "messages with QoS 2 that wait for their PUBREL have more bytes than max_pending",
                CloseReason::kicked);
  if (!received().contains(packet_id)) {
    // Nobody could else delete or replace a retained message with QoS 2 while nothing is free.
    constexpr size_t kSmallRetained = 4096;
    const bool is_exempt = publish.retain && received().empty() &&
                           publish.weight() <= kSmallRetained &&
                           (publish.held.message.body().empty() || broker_.memory.excess() < 0);
    if (!is_exempt && !session_owner()->may_grow(publish.weight()))
      return fail(Reason::quota_exceeded,
                  "a message with QoS 2 is refused: " + session_owner()->refuse(publish.weight()),
                  CloseReason::kicked);
    // Its slab may hold much more, and counts among the buffers, which are meant to be in transit.
    if (broker_.memory.limit() != 0) publish.held = own_copy(publish.held.message);
    publish.count_for(session_owner());
  }
  const auto [known, is_new] = received().try_emplace(packet_id, std::move(publish));
  if (is_new && unreleased_ == nullptr) unreleased_ = std::make_unique<std::vector<uint16_t>>();
  if (is_new) unreleased_->push_back(packet_id);
  if (!is_new && !known->second.is_stored) return;  // its PUBREC follows
  if (!is_new || session_expiry_s_ == 0 || !realm_->queues().is_kept())
    return send(acknowledgement(Packet::pubrec, version_, packet_id, Reason::success));
  known->second.is_stored = false;
  if (session().record_hash != 0) return save_received(packet_id);
  // Without a record of the session nobody would find the message after a restart.
  pauses().pause(Pause::mqtt_session);
  save_session([packet_id](MqttConnection& device, const std::string&) {
    device.save_received(packet_id);
    device.pauses().resume(Pause::mqtt_session);
  });
}

void MqttConnection::save_received(uint16_t packet_id) {
  const uint32_t units = count_unstored(received()[packet_id].held.message);
  const auto saved = [open = kept_->open, home = &reactor_, self = origin(), packet_id, units](
                         const std::string& error, uint64_t seq) {
    ReceivedPublishes& all = open->session().make_unfinished().received;
    all[packet_id].is_stored = error.empty();
    all[packet_id].stored_seq = error.empty() ? seq : 0;
    if (auto* const device = static_cast<MqttConnection*>(home->find(self))) {
      device->count_stored(units, error);
      const bool is_v5 = device->version_ == Version::v5;
      const bool insists = is_v5 ? awaits_stream(device->api(), error) : may_pass(error);
      if (error.empty() || (is_v5 && !insists))
        device->send(
            acknowledgement(Packet::pubrec, device->version_, packet_id, reason_of(error)));
      if (insists)
        device->api().in_a_second(
            device->on_me([packet_id](MqttConnection& again) { again.save_received(packet_id); }));
      else if (!error.empty())
        all.erase(packet_id);
      // Later messages do not wait for a full store.
      if (!error.empty() && device->unreleased_) std::erase(*device->unreleased_, packet_id);
      if (device->awaits_received_) {
        device->awaits_received_ = false;
        device->pauses().resume(Pause::mqtt_session);
      }
    }
    open->end_write();
  };
  session().has_side_records = true;
  kept_->open->begin_write();
  realm_->records().save_received(api(), details().name, packet_id,
                                  received()[packet_id].held.message, saved);
}

// Publishes the messages with QoS 2 that a later message would overtake. False: one of them is not on the disk yet, and the
// client is not read until it is.
bool MqttConnection::publish_unreleased() {
  if (unreleased_ == nullptr) return true;
  const auto is_stored = [this](uint16_t packet_id) { return received()[packet_id].is_stored; };
  if (!closing_ && !std::ranges::all_of(*unreleased_, is_stored)) {
    awaits_received_ = true;
    pauses().pause(Pause::mqtt_session);
    return false;
  }
  const std::unique_ptr<std::vector<uint16_t>> packet_ids = std::move(unreleased_);
  const bool was_closing = closing_;
  for (const uint16_t packet_id : *packet_ids)
    if (closing_ == was_closing && is_stored(packet_id)) store_received(packet_id);
  return !closing_;
}

void MqttConnection::on_release(uint16_t packet_id) {
  const auto found = received().find(packet_id);
  if (found == received().end())
    return send(acknowledgement(Packet::pubcomp, version_, packet_id, Reason::success));
  ReceivedPublish& known = found->second;
  if (!known.is_stored) return fail(Reason::protocol_error, "a PUBREL before its PUBREC");
  if (unreleased_ != nullptr) std::erase(*unreleased_, packet_id);
  ++known.answers_due;
  if (!known.is_storing) store_received(packet_id);
}

// The message stays among the received ones until the queues have it and its copy on the disk is deleted. If the server is
// killed in between, the next start notes which copies the queues have got (load.cc), and only the others are written.
void MqttConnection::store_received(uint16_t packet_id) {
  ReceivedPublish& known = received()[packet_id];
  const bool is_released = known.answers_due > 0;
  const proto::Message& message = known.held.message;
  if (!std::exchange(known.is_published, true)) {
    publish_one(message, known.held.slab, 2, known.retain, known.shares);
    known.mapped = mapped_subject();
    known.is_refused = refused_;
  }
  if (known.is_refused && !is_released) return;
  known.is_storing = true;
  set_mapped(known.mapped);
  refused_ = known.is_refused;
  is_retained_ = known.retain;
  const std::shared_ptr<OpenSession> open = kept_ == nullptr ? nullptr : kept_->open;
  if (open != nullptr) open->begin_write();
  std::shared_ptr<StoredPublish> publish;
  if (!known.is_finished) publish = to_store(message, known.held.slab, 2, known.shares);
  if (publish == nullptr) publish = std::make_shared<StoredPublish>();
  if (known.is_queued) publish->to_queues = false;
  if (known.is_in_outbox) publish->to_outbox = false;
  publish->received_seq = known.stored_seq;
  if (!is_released && known.stored_seq != 0)
    publish->received_subject = Records::received_subject(details().name, packet_id);
  // The client sends PUBREL again when it is back.
  if (open != nullptr) publish->gives_up = [open] { return open->has_ended(); };
  const auto finish = [open, home = &reactor_, self = origin(), packet_id, is_released,
                       units =
                           closing_ ? 0 : count_unstored(message)](const StoredPublish& stored) {
    auto* const device = static_cast<MqttConnection*>(home->find(self));
    if (open == nullptr && device == nullptr) return;
    ReceivedPublishes& all =
        open != nullptr ? open->session().make_unfinished().received : device->received();
    ReceivedPublish& left = all[packet_id];
    left.is_storing = false;
    left.is_finished = left.is_finished || stored.error.empty();
    left.is_queued = !stored.to_queues;
    left.is_in_outbox = !stored.to_outbox;
    left.shares = stored.shares;
    left.stored_seq = stored.received_seq;
    if (device != nullptr) device->count_stored(units, stored.error);
    if (device != nullptr && is_released)
      device->finish_release(packet_id, stored.error);
    else if (device != nullptr && left.answers_due > 0)
      device->store_received(packet_id);
    if (is_released && stored.error.empty()) all.erase(packet_id);
    if (open != nullptr) open->end_write();
  };
  publish->done = [finish, to = &api(), stored = std::weak_ptr(publish)](const std::string&) {
    to->later([finish, result = stored.lock()] { finish(*result); });
  };
  realm_->records().store(api(), publish);
}

void MqttConnection::finish_release(uint16_t packet_id, const std::string& error) {
  if (!error.empty())
    return fail(Reason::quota_exceeded, "a message with QoS 2 could not be stored",
                CloseReason::kicked);
  for (uint32_t answers = received()[packet_id].answers_due; answers > 0; --answers)
    send(acknowledgement(Packet::pubcomp, version_, packet_id, Reason::success));
}

void MqttConnection::publish_one(const proto::Message& message, const net::SlabRef& slab,
                                 uint8_t qos, bool retain, std::vector<Share>& shares) {
  const Sending sending{message, slab, qos, retain};
  publishing_ = &sending;
  if (sender_ == kNoSender) sender_ = service_.senders().add(cid_, details().name);
  refused_ = is_retained_ = false;
  set_mapped({});
  std::optional<SharedSubscriptions::Choosing> choosing;
  if (SharedSubscriptions& seats = realm_->upkeep().seats();
      qos > 0 && (!seats.empty() || !shares.empty()))
    choosing.emplace(seats, reactor_, cid_, shares);
  publish(*this, message, slab);
  publishing_ = nullptr;
  if (refused_ || (qos == 0 && !retain)) return;
  send_copies(reactor_, *this, realm_->records(),
              mapped_subject().empty() ? message.subject : mapped_subject(), message, qos, retain);
}

void MqttConnection::on_mapped(std::string_view, std::string_view to) { set_mapped(to); }

void MqttConnection::set_mapped(std::string_view subject) {
  if (mapped_ != nullptr)
    *mapped_ = subject;
  else if (!subject.empty())
    mapped_ = std::make_unique<std::string>(subject);
}

void MqttConnection::refuse_publish(const proto::Message& message, bool by_rights) {
  refused_ = true;
  if (refusals_ == kRefusalsLogged) return;
  ++refusals_;
  say(LogLevel::error,
      "Publish Violation - Subject " + proto::quoted(message.subject) +
          (by_rights || message.reply.empty()
               ? ""
               : ", Response Topic " + proto::quoted(message.reply)) +
          (refusals_ == kRefusalsLogged ? "; more of this client are not logged" : ""));
}

void MqttConnection::publish_will() {
  std::unique_ptr<WillMessage> will = std::move(will_);
  admission_.charge(1, will->subject.size() + will->headers.size() + will->payload.size());
  // Their PUBREL would come on the next connection, after the will. A stopping server cannot store that they are published.
  if (kept_ != nullptr && session_expiry_s_ > 0 && reason_ != CloseReason::server_shutdown)
    (void)publish_unreleased();
  if (std::optional<std::string> headers = sender().rewrite_headers(will->headers))
    will->headers = std::move(*headers);
  const HeldMessage held = will->message(unix_time_ms());
  const HeldMessage* const other = mapped(held.message, held.slab);
  const proto::Message& named = other == nullptr ? held.message : other->message;
  if (admission_.by_settings() && !reactor_.settings().users.empty()) will->user = details().user;
  will->proof = details().proof;
  will->identity = details().identity;
  // The connection may be closing because its login was withdrawn.
  if (!will->is_allowed(reactor_, account(), details().name, named.subject))
    return refuse_publish(named, true);
  if (will->delay_s > 0 && session_expiry_s_ > 0) {
    if (refuse_as_sender(named)) return;
    if (check_subjects(named, kByWire) != Refusal::none) return refuse_publish(named, true);
    will->subject = named.subject;
    const int64_t delay_ns = int64_t{std::min(will->delay_s, session_expiry_s_)} * kNsPerSecond;
    will->due_ns = reactor_.now_ns() + delay_ns;
    will->due_unix_ns = net::Loop::unix_ns() + delay_ns;
    session().make_unfinished().will = std::move(will);
    return;
  }
  std::vector<Share> shares;
  publishes_will_ = true;
  publish_one(held.message, held.slab, will->qos, will->retain, shares);
  publishes_will_ = false;
  if (const auto publish = to_store(held.message, held.slab, will->qos, std::move(shares)))
    realm_->records().store(api(), publish);
  reactor_.mailbox().publish();
}

}  // namespace pipit::mqtt
