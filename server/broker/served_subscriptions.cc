#include "server/broker/served_subscriptions.h"

#include <string>
#include <utility>
#include <vector>

#include "protocol/errors.h"
#include "protocol/subject.h"
#include "server/broker/endpoint.h"
#include "server/broker/reactor.h"

namespace pipit {

// The error begins like a permissions violation, because NATS clients close their connection after most others.
SubscribeError ServedSubscriptions::begin(const SubscriptionRecord& sub,
                                          const ServedSubject& served) {
  SubscriptionService* const service = client_.reactor().service_of(served).get();
  const bool is_mqtt = client_.way().protocol == Protocol::mqtt;
  const std::string why = served.inner.empty() ? "a number or the subject is missing"
                          : sub.queue_size > 0 ? "it cannot have a queue group"
                          : is_mqtt            ? "it is not available to MQTT clients"
                          : service == nullptr ? "the server does not offer it"
                                               : service->begin(client_, sub, served);
  if (why.empty()) return {};
  std::string error = proto::err::subscribe_violation(sub.subject(), sub.queue()) + ": " + why;
  if (client_.way() == kInProcess) client_.report_error(error);
  return {SubscribeError::Kind::service, std::move(error), why};
}

void ServedSubscriptions::end(const router::SubRef& ref, std::string_view why) {
  SubscriptionRecord* const sub = client_.subscriptions().at(ref.sub, ref.generation);
  if (sub == nullptr) return;
  const std::string error = proto::err::subscription_removed(sub->subject(), {}, sub->sid());
  client_.remove_subscription(*sub);
  client_.report_error(error + ": " + std::string(why));
}

Delivered ServedSubscriptions::send_to(const router::SubRef& ref, const Outgoing& message) {
  ComposeArea& area = client_.reactor().compose_area();
  const Composed composed = compose(message, area, true);
  return client_.deliver(ref, composed.message, composed.own ? composed.own : area.slab(), 0);
}

void ServedSubscriptions::send_answer(std::string_view reply, std::string_view payload) {
  const ClientSubscriptions& subscriptions = client_.subscriptions();
  std::vector<router::SubRef> receivers;
  subscriptions.for_each([&](const SubscriptionRecord& sub) {
    if (proto::matches(sub.subject(), reply)) receivers.push_back(subscriptions.ref_of(sub));
  });
  for (const router::SubRef& ref : receivers)
    (void)send_to(ref, {.subject = reply, .bytes = payload});
}

void ServedSubscriptions::resume_services() {
  awaits_room_ = false;
  for (const auto& service : client_.reactor().services())
    if (service != nullptr) service->on_room(client_);
}

bool ServedSubscriptions::has_presence() const {
  const RoomOptions* const rooms = client_.account().rooms();
  return rooms != nullptr && !rooms->presence.empty() && client_.is_client();
}

void ServedSubscriptions::on_subscribed(const SubscriptionRecord& sub) {
  if (has_presence()) count_in_presence(sub, true);
}

void ServedSubscriptions::on_unsubscribed(const SubscriptionRecord& sub) {
  if (in_presence_) count_in_presence(sub, false);
}

void ServedSubscriptions::count_in_presence(const SubscriptionRecord& sub, bool is_subscribed) {
  SubscriptionService* const presence = client_.reactor().presence().get();
  if (presence == nullptr) return;
  in_presence_ = true;
  presence->count(client_, sub, is_subscribed && !is_silent_);
}

void ServedSubscriptions::renew_presence() {
  if (client_.closing() || !(in_presence_ || has_presence())) return;
  client_.subscriptions().for_each(
      [this](const SubscriptionRecord& sub) { count_in_presence(sub, true); });
}

void ServedSubscriptions::set_silent(bool is_silent) {
  if (is_silent == is_silent_) return;
  is_silent_ = is_silent;
  renew_presence();
}

}  // namespace pipit
