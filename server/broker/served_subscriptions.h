// ServedSubscriptions: one client's side of history and presence (SubscriptionService). It starts and ends the subscriptions
// to a ServedSubject, sends what the services have for them, and reports the client's subscriptions to presence.
//
// Used on the thread of its reactor.
#pragma once
#include <cstddef>
#include <string_view>

#include "server/broker/client_subscriptions.h"
#include "server/broker/delivered.h"
#include "server/broker/served_subject.h"
#include "server/broker/subscriptions.h"
#include "server/router/sub_ref.h"

namespace pipit {

class Endpoint;
struct Outgoing;

class ServedSubscriptions {
 public:
  // The bytes that may be pending for an in-process client before Endpoint::has_room() returns
  // false.
  static constexpr size_t kWindow = size_t{64} << 10;

  explicit ServedSubscriptions(Endpoint& client) : client_(client) {}

  // Hands `sub` to its service.
  SubscribeError begin(const SubscriptionRecord& sub, const ServedSubject& served);
  // If the subscription still exists, removes it and sends the client an error with the cause `why`.
  void end(const router::SubRef& ref, std::string_view why);

  // Delivers a copy of `message` to this one subscription.
  Delivered send_to(const router::SubRef& ref, const Outgoing& message);
  // Delivers the answer to a request to the client's subscriptions that match `reply`, and to no other client.
  void send_answer(std::string_view reply, std::string_view payload);
  // Call it when Endpoint::has_room() returns false.
  void await_room() { awaits_room_ = true; }
  // Call it when the client has read what was pending. After await_room() it calls SubscriptionService::on_room().
  void notify_room() {
    if (awaits_room_) resume_services();
  }

  // ---- Presence.
  // True if it is a client, and its account has subjects with presence.
  bool has_presence() const;
  // Call these for every subscription, served or not.
  void on_subscribed(const SubscriptionRecord& sub);
  void on_unsubscribed(const SubscriptionRecord& sub);
  // Reports all subscriptions again, because the client's identity or the subjects with presence may have changed.
  void renew_presence();
  // A silent client does not answer the server any more. It is still connected, but not present.
  void set_silent(bool is_silent);

 private:
  void resume_services();
  void count_in_presence(const SubscriptionRecord& sub, bool is_subscribed);

  Endpoint& client_;
  bool awaits_room_ = false;
  bool in_presence_ = false;  // presence may count some of its subscriptions
  bool is_silent_ = false;
};

}  // namespace pipit
