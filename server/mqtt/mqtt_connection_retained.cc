// The retained messages that a device publishes. Each is remembered before subscribers get it, so that a new subscriber finds
// it in one place or the other.
#include <string>
#include <string_view>

#include "protocol/quote.h"
#include "server/broker/broker.h"
#include "server/broker/publishing.h"
#include "server/broker/reactor.h"
#include "server/mqtt/mqtt_connection.h"
#include "server/mqtt/service.h"

namespace pipit::mqtt {

using proto::CloseReason;
using proto::mqtt::Packet;
using proto::mqtt::PublishPacket;

void MqttConnection::accept_publish() {
  if (publishing_ != nullptr && publishing_->retain)
    keep_retained(mapped_subject().empty() ? publishing_->message.subject : mapped_subject());
}

bool MqttConnection::refuse_retained(const PublishPacket& packet, const proto::Message& message,
                                     const net::SlabRef& slab) {
  if (broker_.memory.limit() == 0 || (packet.qos == 2 && received().contains(packet.packet_id)))
    return false;
  const HeldMessage* const other = mapped(message, slab);
  const std::string_view subject = other == nullptr ? message.subject : other->message.subject;
  const MqttOptions& options = reactor_.settings().options.mqtt;
  const std::string why = realm_->retained().refusal(
      subject, message, {options.max_retained_messages, options.max_retained_bytes});
  if (why.empty() || !rights_.may_publish(subject, reactor_)) return false;
  if (version_ != Version::v5 || refusals_ < kRefusalsLogged) {
    ++refusals_;
    say(LogLevel::error, "a retained message on " + proto::quoted(subject) + " is refused: " + why);
  }
  if (version_ != Version::v5)
    fail(Reason::quota_exceeded, {}, CloseReason::kicked);
  else if (packet.qos == 1)
    (void)send_after_pubacks(
        acknowledgement(Packet::puback, version_, packet.packet_id, Reason::quota_exceeded), true);
  else
    send(acknowledgement(Packet::pubrec, version_, packet.packet_id, Reason::quota_exceeded));
  return true;
}

void MqttConnection::keep_retained(std::string_view subject) {
  const proto::Message& message = publishing_->message;
  const MqttOptions& options = reactor_.settings().options.mqtt;
  if (message.body().empty()) {
    // Whoever gets an acknowledgement waits for the disk, also if another client has just removed the message.
    is_retained_ = realm_->retained().remove(subject) || publishing_->qos > 0;
    return;
  }
  const Retained::Kept kept = realm_->retained().set(
      subject, message.reply, message.headers(), message.body(), publishing_->qos,
      {options.max_retained_messages, options.max_retained_bytes,
       publishing_->qos > 0 && !publishes_will_ ? Retained::Memory::granted
                                                : Retained::Memory::usual});
  is_retained_ = kept == Retained::Kept::yes;
  if (is_retained_) return;
  if (refusals_ < kRefusalsLogged) {
    ++refusals_;
    say(LogLevel::warning, "a retained message on " + proto::quoted(subject) + " is not kept: " +
                               (kept == Retained::Kept::refused
                                    ? "max_retained_messages or max_retained_bytes is reached"
                                    : "memory_limit leaves no room for it"));
  }
}

}  // namespace pipit::mqtt
