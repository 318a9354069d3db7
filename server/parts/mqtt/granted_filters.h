// GrantedFilters: the options of an MQTT client's subscriptions, which the endpoint's records have no fields for. It also
// finds the filters that match a message, because a client usually gets one copy for all of them.
//
// `client` is always the endpoint that has the subscriptions. Used on the thread of its reactor.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "protocol/message.h"
#include "server/broker/endpoint.h"
#include "server/parts/mqtt/send_window.h"
#include "server/parts/mqtt/sessions/session.h"

namespace pipit::mqtt {

// How a subscription receives QoS 1 and 2 messages.
enum class Way : uint8_t {
  live,   // directly from the publisher
  joins,  // it is new, and the queue does not have its filter yet
  moves,  // as `joins`, but it had QoS 0 before: it gets them live with QoS 0 meanwhile
  queue,
};

struct Granted {
  uint32_t id = 0;  // the subscription identifier; 0: none
  uint8_t qos = 0;
  Way way = Way::live;
  bool no_local : 1 = false, retain_as_published : 1 = false;
  bool leading_wildcard : 1 = false;  // topics that begin with '$' do not match
  bool parent : 1 = false;  // the record for "a" that a filter "a/#" has beside that for "a.>"
  bool shared : 1 = false;

  // `subject` must match the filter. `is_own` is true if this client published the message.
  bool accepts(std::string_view subject, bool is_own) const {
    return !(no_local && is_own) && !(leading_wildcard && subject.front() == '$');
  }
};

// The delivery options that one subscription requests for a message.
struct Wanted {
  uint32_t id = 0;  // as in Granted
  uint8_t qos = 0;
  bool retain = false;
  uint8_t granted_qos = 0;

  // The result refers to this object.
  Sending applied_to(Sending sending) const {
    sending.qos = qos;
    sending.retain = retain;
    sending.subscription_ids = {&id, id == 0 ? size_t{0} : size_t{1}};
    return sending;
  }
};
// For MqttOptions::copy_per_subscription_id: leaves one entry for each identifier, and one for all subscriptions without
// any. The highest granted QoS comes last, so all messages of a topic have their copies in the same order.
void merge_by_id(std::vector<Wanted>& copies);

class GrantedFilters {
 public:
  // With more subscriptions than this, linear scans are not used.
  static constexpr size_t kScanned = 256;

  void set(const SubscriptionRecord& sub, const Granted& granted);
  // Valid only after set() was called for this subscription.
  Granted& of(const SubscriptionRecord& sub) { return granted_[sub.slot]; }

  // Call it before the client subscribes to `pattern`, unless that subscription is shared.
  void check_overlap(Endpoint& client, std::string_view pattern);
  // Returns false only if no message can match two filters.
  bool may_overlap() const { return may_overlap_; }
  // The router delivers a message once for each filter that matches. True for the first of these deliveries. Keeps the slab
  // until forget_message(), so that no other message gets the same address.
  bool note_message(const proto::Message& message, const net::SlabRef& slab) {
    if (last_slab_ && last_slab_.get() == slab.get() && last_body_ == message.body().data())
      return false;
    last_slab_ = slab.share();
    last_body_ = message.body().data();
    return true;
  }
  void forget_message() { last_slab_.reset(); }

  // Calls `visit` for the subscriptions that match `subject`, and perhaps for others.
  template <class Visit>
  static void for_candidates(Endpoint& client, std::string_view subject, const Visit& visit) {
    // The trie also finds the subscriptions of all other clients, so a scan of few is faster.
    if (client.subscriptions().size() <= kScanned) return client.subscriptions().for_each(visit);
    for (SubscriptionRecord* const sub : look_up(client, subject)) visit(*sub);
  }
  // For a message from the session's queue: sets its QoS and RETAIN flag, and adds the subscription
  // identifiers to `ids`. Returns false if no subscription applies, for example because it has
  // ended or is newer than the message. `copies` may be null.
  bool match_queued(Endpoint& client, const Session& session, Sending& sending,
                    std::vector<uint32_t>& ids, std::vector<Wanted>* copies = nullptr) const;

 private:
  static std::vector<SubscriptionRecord*> look_up(Endpoint& client, std::string_view subject);

  std::vector<Granted> granted_;  // indexed by the subscription's slot
  net::SlabRef last_slab_;        // kept by note_message()
  const char* last_body_ = nullptr;
  bool may_overlap_ = false;
};

}  // namespace pipit::mqtt
