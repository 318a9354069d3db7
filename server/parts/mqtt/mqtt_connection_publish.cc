// Handles a device's PUBLISH packets. Each becomes a NATS message with the header Nmqtt-Pub.
#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "protocol/mqtt/topics.h"
#include "protocol/quote.h"
#include "protocol/to_size.h"
#include "server/broker/api_destinations.h"
#include "server/broker/broker.h"
#include "server/broker/publishing.h"
#include "server/broker/reactor.h"
#include "server/parts/mqtt/across_links.h"
#include "server/parts/mqtt/message_headers.h"
#include "server/parts/mqtt/mqtt_connection.h"
#include "server/parts/mqtt/service.h"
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
                "invalid PUBLISH packet; check for control characters in its topic or "
                "properties");
  const bool has_only_alias = packet.topic.empty();
  if (!resolve_topic(packet)) return;
  if (max_payload_ >= 0 && packet.payload.size() > to_size(max_payload_))
    return fail(Reason::packet_too_large,
                "rejected a payload of " + std::to_string(packet.payload.size()) + " bytes on " +
                    proto::quoted(packet.topic) + ": max_payload is " +
                    std::to_string(max_payload_),
                CloseReason::max_payload);
  if (packet.qos == 2 && reactor_.settings().options.mqtt.reject_qos2_publish)
    return fail(Reason::unsupported_qos,
                "the PUBLISH has QoS 2, which reject_qos2_publish forbids");
  stats_.count_in(packet.payload.size());
  if (has_only_alias) admission_.charge(0, packet.topic.size());
  if (!reactor_.refusal().covers(cid_)) return publish_packet(packet);
  // The client repeats ignored packets after the restart. No message with QoS 0 may overtake them.
  if (packet.qos > 0 || (qos2_ != nullptr && qos2_->has_unreleased())) ignores_publishes_ = true;
  if (!ignores_publishes_) publish_packet(packet);
}

// Registers or resolves a topic alias, and validates the topic.
bool MqttConnection::resolve_topic(PublishPacket& packet) {
  const uint16_t alias = packet.properties.topic_alias;
  if (packet.properties.has(Property::topic_alias)) {
    if (alias == 0 || alias > kMaxAlias) {
      fail(Reason::invalid_topic_alias, "the topic alias is 0 or exceeds topic_alias_maximum");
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
       packet.topic.empty() ? "the PUBLISH has no topic"
                            : "a PUBLISH topic must not contain wildcards");
  return false;
}

void MqttConnection::publish_packet(const PublishPacket& packet) {
  // Check the response topic too, because a responder would publish there on the device's behalf.
  const std::string_view response = packet.properties.response_topic;
  if (const bool own = is_reserved(packet.topic);
      own || (!response.empty() && is_reserved(response))) {
    refuse_publish({own ? packet.topic : response, {}, {}, {}, {}}, true);
    if (packet.qos == 1)
      (void)writes_.send_after_pubacks(
          acknowledgement(Packet::puback, version_, packet.packet_id, Reason::not_authorized),
          true);
    if (packet.qos == 2)
      acknowledge(Packet::pubrec, packet.packet_id,
                  version_ == Version::v5 ? Reason::not_authorized : Reason::success);
    return;
  }
  std::string reply;
  if (!response.empty()) {
    if (!proto::mqtt::is_valid_topic(response))
      return fail(Reason::protocol_error, "a response topic must not contain wildcards");
    reply = proto::mqtt::subject_of_topic(response);
  }
  const std::string subject = proto::mqtt::subject_of_topic(packet.topic);
  std::string made;
  std::string_view headers = plain_headers(packet.qos);
  const bool needs_id = packet.qos == 2 && may_have_links(reactor_.settings().options);
  if ((packet.properties.seen | sender_rules_.any) != 0 || packet.retain || needs_id) {
    made = headers_of(packet.qos, packet.properties, unix_time_ms());
    mark_response(made, reply);
    if (packet.retain) mark_retained(made);
    // The id must not make the message too large for a link.
    if (needs_id)
      mark_id(made, max_payload_ < 0 ? SIZE_MAX : to_size(max_payload_) - packet.payload.size());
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
  // Only PUBREC can carry the refusal. With allow_responses the check would use up a reply, so it runs at PUBREL then,
  // unless the response topic is forbidden.
  if (packet.qos == 2 && version_ == Version::v5 && rights_.get() != nullptr &&
      (rights_.get()->max_responses() == 0 ||
       (sender_rules_.is_confined && !sender().forbidden_destination(message).empty())) &&
      !qos2().contains(packet.packet_id)) {
    const HeldMessage* const other = mapped(message, own);
    const proto::Message& named = other == nullptr ? message : other->message;
    if (const Refusal refusal = check_subjects(named, kByWire); refusal != Refusal::none) {
      if (refusal != Refusal::reported) refuse_publish(named, refusal == Refusal::no_right);
      return acknowledge(Packet::pubrec, packet.packet_id, Reason::not_authorized);
    }
  }
  if (packet.qos == 2 && sender_rules_.any != 0 && !qos2().contains(packet.packet_id) &&
      refuse_as_sender(message))
    return acknowledge(Packet::pubrec, packet.packet_id, Reason::not_authorized);
  if (packet.retain && packet.qos > 0 && refuse_retained(packet, message, own)) return;
  if (packet.qos == 2)
    return qos2().receive(packet.packet_id, {{message, std::move(own)}, packet.retain});
  Publication publication{message, own, packet.qos, packet.retain};
  std::vector<Share> shares;
  route(publication, shares);
  if (packet.qos == 1 || packet.retain)
    writes_.store(publication, std::move(shares), packet.packet_id);
}

Qos2Publishes& MqttConnection::qos2() {
  if (qos2_ == nullptr)
    qos2_ = std::make_unique<Qos2Publishes>(static_cast<Device&>(*this), writes_, queue_.get());
  return *qos2_;
}

bool MqttConnection::refuse_retained(const PublishPacket& packet, const proto::Message& message,
                                     const net::SlabRef& slab) {
  // MQTT 3 can be refused only by a disconnect, which would block all topics of the device until the operator acts.
  const bool has_reasons = version_ == Version::v5;
  if ((!has_reasons && broker_.memory.limit() == 0) ||
      (packet.qos == 2 && qos2().contains(packet.packet_id)))
    return false;
  const HeldMessage* const other = mapped(message, slab);
  const std::string_view subject = other == nullptr ? message.subject : other->message.subject;
  const MqttOptions& options = reactor_.settings().options.mqtt;
  const std::string why = mqtt_account_->retained().refusal(
      subject, message, {options.max_retained_messages, options.max_retained_bytes}, has_reasons);
  if (why.empty() || !rights_.may_publish(subject, reactor_)) return false;
  const std::string what =
      "a retained message on " + proto::quoted(subject) + " is refused: " + why;
  if (!has_reasons) {
    fail(Reason::quota_exceeded, what, CloseReason::kicked);
    return true;
  }
  log_refusal(what);
  if (packet.qos == 1)
    (void)writes_.send_after_pubacks(
        acknowledgement(Packet::puback, version_, packet.packet_id, Reason::quota_exceeded), true);
  else
    acknowledge(Packet::pubrec, packet.packet_id, Reason::quota_exceeded);
  return true;
}

// Endpoint::publish() reports to `publishing_` through the three functions that follow this one.
void MqttConnection::route(Publication& publication, std::vector<Share>& shares) {
  publishing_ = &publication;
  writes_.begin_sender();
  std::optional<SharedSubscriptions::Choosing> choosing;
  if (SharedSubscriptions& members = mqtt_account_->upkeep().seats();
      publication.qos > 0 && (!members.empty() || !shares.empty()))
    choosing.emplace(members, reactor_, cid_, shares);
  proto::Message message = publication.message;
  message.skips = writes_.choose_stream(publication);
  publish(*this, message, publication.slab);
  publishing_ = nullptr;
  if (publication.is_refused || (publication.qos == 0 && !publication.retain)) return;
  send_copies(reactor_, *this, mqtt_account_->records(), publication.subject(), publication.message,
              publication.qos, publication.retain);
}

void MqttConnection::on_mapped(std::string_view, std::string_view to) {
  if (publishing_ == nullptr || (publishing_->qos == 0 && !publishing_->retain)) return;
  publishing_->mapped = to;
  reactor_.delivery().set_skips_of_mapped(writes_.choose_stream(*publishing_));
}

// A message is retained before subscribers get it, so that a new subscriber finds it in one place or the other.
void MqttConnection::accept_publish() {
  if (publishing_ == nullptr || !publishing_->retain) return;
  Publication& publication = *publishing_;
  const std::string_view subject = publication.subject();
  const MqttOptions& options = reactor_.settings().options.mqtt;
  // refuse_retained() has checked such a message.
  const bool is_checked = publication.qos > 0 && !publication.is_will;
  const auto [kept, needs_write] = mqtt_account_->retained().apply(
      subject, publication.message, publication.qos,
      {.messages = options.max_retained_messages,
       .bytes = options.max_retained_bytes,
       .memory = is_checked ? Retained::Memory::granted : Retained::Memory::usual,
       .is_promised = is_checked && version_ == Version::v5});
  // An acknowledgement waits for the disk, also if another client has just removed the message.
  publication.is_retained =
      needs_write || (publication.qos > 0 && publication.message.body().empty());
  if (kept == Retained::Kept::yes || refusals_logged() == kRefusalsLogged) return;
  log_refusal("a retained message on " + proto::quoted(subject) + " is not kept: " +
                  (kept == Retained::Kept::refused
                       ? "max_retained_messages or max_retained_bytes is reached"
                       : "memory_limit leaves no room for it"),
              LogLevel::warning);
}

void MqttConnection::refuse_publish(const proto::Message& message, bool by_rights) {
  if (publishing_ != nullptr) publishing_->is_refused = true;
  if (refusals_logged() == kRefusalsLogged) return;
  std::string line = by_rights ? std::string() : sender().unreadable_error(message);
  if (line.empty() && !by_rights && sender_rules_.is_confined)
    line = destination_error(sender(), message);
  if (line.empty()) {
    line = "Publish Violation - Subject " + proto::quoted(message.subject);
    if (!by_rights && !message.reply.empty())
      line += ", Response Topic " + proto::quoted(message.reply);
  }
  if (refusals_logged() + 1 == kRefusalsLogged)
    line += "; further violations by this client are not logged";
  log_refusal(line);
}

void MqttConnection::publish_will() {
  std::unique_ptr<WillMessage> will = std::move(will_);
  admission_.charge(1, will->subject.size() + will->headers.size() + will->payload.size());
  // Their PUBREL would come on the next connection, after the will. A stopping server cannot store that they are published.
  if (qos2_ != nullptr && session_expiry_s_ > 0 && reason_ != CloseReason::server_shutdown)
    (void)qos2_->publish_unreleased();
  sign_will(*will);
  const HeldMessage held = will->message(unix_time_ms());
  const HeldMessage* const other = mapped(held.message, held.slab);
  const proto::Message& named = other == nullptr ? held.message : other->message;
  StoredWills& stored = mqtt_account_->upkeep().wills();
  const auto discard = [&] { stored.release(details().name, will->ticket); };
  // The connection may be closing because its login was withdrawn.
  if (!will->is_allowed(reactor_, account(), details().name, named.subject)) {
    refuse_publish(named, true);
    return discard();
  }
  if (will->delay_s > 0 && session_expiry_s_ > 0) {
    if (refuse_as_sender(named)) return discard();
    if (const Refusal refusal = check_subjects(named, kByWire); refusal != Refusal::none) {
      refuse_publish(named, refusal != Refusal::name);
      return discard();
    }
    will->subject = named.subject;
    const int64_t delay_ns = int64_t{std::min(will->delay_s, session_expiry_s_)} * kNsPerSecond;
    will->due_ns = reactor_.now_ns() + delay_ns;
    will->due_unix_ns = net::Loop::unix_ns() + delay_ns;
    queue_->session().make_unfinished().will = std::move(will);
    return;
  }
  std::vector<Share> shares;
  Publication publication{held.message, held.slab, will->qos, will->retain, true};
  route(publication, shares);
  if (const auto publish = writes_.to_store(publication, std::move(shares))) {
    publish->is_will = true;
    publish->done = stored.release_when_done(details().name, will->ticket);
    mqtt_account_->records().store(api(), publish);
  } else {
    discard();
  }
  reactor_.mailbox().publish();
}

}  // namespace pipit::mqtt
