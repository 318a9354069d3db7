#include "server/broker/client_rights.h"

#include <utility>

#include "server/broker/mqtt_subjects.h"
#include "server/broker/reactor.h"
#include "server/broker/served_subject.h"

namespace pipit {

std::shared_ptr<const PermissionSet> ClientRights::shared() const {
  return access_ == nullptr ? nullptr : access_->shared_rights();
}

void ClientRights::set(std::shared_ptr<const PermissionSet> permissions) {
  if (permissions == nullptr)
    access_.reset();
  else if (access_ == nullptr)
    access_ = std::make_unique<Access>(std::move(permissions));
  else
    access_->change(std::move(permissions));
  filter_ = access_ != nullptr && get()->hides_mqtt_state() ? Filter::mqtt : Filter::none;
}

bool ClientRights::is_hidden(std::string_view subject, const SubscriptionRecord& sub) const {
  const PermissionSet& rights = access_->rights();
  return (filter_ == Filter::all || subject.starts_with(kMqttSubjects)) &&
         (!rights.may_receive(subject, sub.queue()) ||
          rights.hides_inbox(subject, sub.subject(), sub.queue()));
}

// Permissions apply to the subject that the message has after its domain is resolved.
bool ClientRights::check_publish(std::string_view subject, Reactor& reactor) {
  const DomainPrefix& domain = reactor.delivery().domain();
  if (domain.covers(subject)) [[unlikely]]
    return access_->may_publish(domain.resolved(subject), reactor.verdicts(), reactor.now_ns());
  return access_->may_publish(subject, reactor.verdicts(), reactor.now_ns());
}

bool ClientRights::would_allow(std::string_view subject, Reactor& reactor) const {
  const DomainPrefix& domain = reactor.delivery().domain();
  if (domain.covers(subject)) return has_lasting_right(domain.resolved(subject), reactor);
  return has_lasting_right(subject, reactor) || may_answer(subject, reactor);
}

bool ClientRights::has_lasting_right(std::string_view subject, Reactor& reactor) const {
  return access_ == nullptr || reactor.verdicts().allowed(access_->rights(), subject);
}

bool ClientRights::may_answer(std::string_view subject, const Reactor& reactor) const {
  return access_ != nullptr && access_->may_answer(subject, reactor.now_ns());
}

void ClientRights::add_request(std::string_view reply, Reactor& reactor) {
  access_->delivered(reply, reactor.verdicts(), reactor.now_ns());
}

bool ClientRights::may_subscribe(std::string_view subject, std::string_view queue,
                                 bool is_client) const {
  if (access_ == nullptr) return true;
  return is_client ? client_may_subscribe(access_->rights(), subject, queue)
                   : access_->rights().may_subscribe(subject, queue);
}

void ClientRights::note_subscription(std::string_view subject, std::string_view queue) {
  if (filter_ == Filter::all || access_ == nullptr) return;
  if (access_->rights().overlaps_deny(subject, queue)) filter_ = Filter::all;
}

}  // namespace pipit
