// ClientRights: what one endpoint may publish, subscribe to and receive. Without permissions it may do everything, and each
// check for a message is one inline comparison.
//
// Used on the thread of its reactor, which supplies the cache of verdicts, the clock and the JetStream domain.
#pragma once
#include <cstdint>
#include <memory>
#include <string_view>

#include "server/accounts/access.h"
#include "server/accounts/permission_set.h"
#include "server/broker/subscriptions.h"

namespace pipit {

class Reactor;

class ClientRights {
 public:
  // Returns null if the endpoint is unrestricted.
  const PermissionSet* get() const { return access_ == nullptr ? nullptr : &access_->rights(); }
  std::shared_ptr<const PermissionSet> shared() const;
  // Replaces the permissions. Call note_subscription() again for each subscription.
  void set(std::shared_ptr<const PermissionSet> permissions);

  // Call it once for each publish, because it counts answers.
  bool may_publish(std::string_view subject, Reactor& reactor) {
    return access_ == nullptr || check_publish(subject, reactor);
  }
  // What may_publish() would return. Counts nothing.
  bool would_allow(std::string_view subject, Reactor& reactor) const;
  // True if the permissions allow this publish without `allow_responses`.
  bool has_lasting_right(std::string_view subject, Reactor& reactor) const;
  // True if `allow_responses` permits a reply to `subject` now. Counts nothing.
  bool may_answer(std::string_view subject, const Reactor& reactor) const;
  // See Access. False without permissions.
  bool reads_inboxes_like(std::string_view subject) const {
    return access_ != nullptr && access_->reads_inboxes_like(subject);
  }
  // A message with this reply subject was delivered, so `allow_responses` may permit an answer. `reply` may be empty.
  void expect_answer(std::string_view reply, Reactor& reactor) {
    if (access_ != nullptr && !reply.empty()) add_request(reply, reactor);
  }

  // `is_client`: served subjects are allowed by their inner subject.
  bool may_subscribe(std::string_view subject, std::string_view queue, bool is_client) const;
  // Call it for each subscription that is in a trie.
  void note_subscription(std::string_view subject, std::string_view queue);
  // True if a message on `subject` must not reach `sub`.
  bool filters_out(std::string_view subject, const SubscriptionRecord& sub) const {
    return filter_ != Filter::none && is_hidden(subject, sub);
  }

 private:
  bool check_publish(std::string_view subject, Reactor& reactor);
  bool is_hidden(std::string_view subject, const SubscriptionRecord& sub) const;
  void add_request(std::string_view reply, Reactor& reactor);

  std::unique_ptr<Access> access_;
  // `mqtt`: see PermissionSet::hides_mqtt_state().
  // `all`: a subscription overlaps a denied subject. From then on the messages of all subscriptions are checked, as in nats-server,
  // because a consumer delivers stored messages to other subjects than their own.
  enum class Filter : uint8_t { none, mqtt, all };
  Filter filter_ = Filter::none;
};

}  // namespace pipit
