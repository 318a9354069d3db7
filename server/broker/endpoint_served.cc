// The subscriptions and requests of an Endpoint that a SubscriptionService handles.
#include <string>
#include <string_view>
#include <vector>

#include "protocol/errors.h"
#include "protocol/subject.h"
#include "server/broker/broker.h"
#include "server/broker/endpoint.h"
#include "server/broker/reactor.h"
#include "server/broker/served_subject.h"

namespace pipit {

bool Endpoint::may_subscribe_to(std::string_view subject, std::string_view queue) const {
  if (access_ == nullptr) return true;
  return is_client() ? client_may_subscribe(access_->rights(), subject, queue)
                     : access_->rights().may_subscribe(subject, queue);
}

// Clients of NATS stay connected only after an error that begins like this one.
std::string Endpoint::begin_served(const SubscriptionRecord& sub, const ServedSubject& served) {
  SubscriptionService* const service = reactor_.service_of(served).get();
  const std::string why = served.inner.empty()              ? "a number or the subject is missing"
                          : sub.queue_size > 0              ? "it cannot have a queue group"
                          : way_.protocol == Protocol::mqtt ? "it is not for clients of MQTT"
                          : service == nullptr              ? "the server does not offer it"
                                                            : service->begin(*this, sub, served);
  if (why.empty()) return {};
  std::string error = proto::err::subscribe_violation(sub.subject(), sub.queue()) + ": " + why;
  if (way_ == kInProcess) tell_error(error);
  return error;
}

void Endpoint::end_served(const router::SubRef& ref, std::string_view why) {
  SubscriptionRecord* const sub = subscriptions_.at(ref.sub, ref.generation);
  if (sub == nullptr) return;
  const std::string error = proto::err::subscription_removed(sub->subject(), {}, sub->sid());
  remove_subscription(*sub);
  tell_error(error + ": " + std::string(why));
}

bool Endpoint::serve_request(const proto::Message& message) {
  const ServedSubject served = ServedSubject::of_request(message.subject);
  if (!served) {
    using Taken = BanService::Taken;
    const Taken taken = broker_.bans != nullptr && is_client()
                            ? broker_.bans->take_request(*this, message)
                            : Taken::no;
    if (taken == Taken::yes) accept_publish();
    if (taken == Taken::refused) {
      count_violation(message.subject);
      refuse_publish(message, true);
    }
    return taken != Taken::no;
  }
  SubscriptionService* const service = reactor_.service_of(served).get();
  if (!is_client() || service == nullptr || !service->answers(*account_)) return false;
  if (access_ != nullptr && !served.is_allowed(access_->rights(), message.subject)) {
    count_violation(message.subject);
    refuse_publish(message, true);
    return true;
  }
  accept_publish();
  if (!message.reply.empty()) service->request(*this, served, message.reply);
  return true;
}

void Endpoint::count_in_presence(const SubscriptionRecord& sub, bool is_subscribed) {
  SubscriptionService* const presence = reactor_.presence().get();
  if (presence == nullptr) return;
  in_presence_ = true;
  presence->count(*this, sub, is_subscribed && !is_silent_);
}

void Endpoint::renew_presence() {
  if (closing_ || !(in_presence_ || has_presence())) return;
  subscriptions_.for_each([this](const SubscriptionRecord& sub) { count_in_presence(sub, true); });
}

void Endpoint::set_silent(bool is_silent) {
  if (is_silent == is_silent_) return;
  is_silent_ = is_silent;
  renew_presence();
}

std::string_view Endpoint::display_name() const {
  if (details_ == nullptr) return {};
  if (identity().empty()) return details_->name;
  const std::string_view in_jwt = login_info().user_name;
  return in_jwt.empty() ? details_->user : in_jwt;
}

router::SubRef Endpoint::ref_of(const SubscriptionRecord& sub) const {
  return {slot_, sub.slot, sub.generation, reactor_.index()};
}

Delivered Endpoint::send_to(const router::SubRef& ref, const Outgoing& message) {
  ComposeArea& area = reactor_.compose_area();
  const Composed composed = compose(message, area, true);
  return deliver(ref, composed.message, composed.own ? composed.own : area.slab(), 0);
}

void Endpoint::send_answer(std::string_view reply, std::string_view payload) {
  std::vector<router::SubRef> receivers;
  subscriptions_.for_each([&](const SubscriptionRecord& sub) {
    if (proto::matches(sub.subject(), reply)) receivers.push_back(ref_of(sub));
  });
  for (const router::SubRef& ref : receivers)
    (void)send_to(ref, {.subject = reply, .bytes = payload});
}

bool Endpoint::has_room(size_t bytes) {
  const size_t pending = pending_bytes();
  if (pending == 0 || pending + bytes <= kServedWindow) return true;
  awaits_room_ = true;
  return false;
}

void Endpoint::tell_room() {
  awaits_room_ = false;
  for (const auto& service : reactor_.services())
    if (service != nullptr) service->on_room(*this);
}

}  // namespace pipit
