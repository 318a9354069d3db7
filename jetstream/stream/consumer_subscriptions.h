// ConsumerSubscriptions: the subscriptions by which the consumers of one stream receive pull requests, acknowledgements
// and flow control replies.
//
// All consumers share the first two kinds, so an idle pull consumer needs no subscription. Each consumer with flow control
// has its own: with a wildcard, an edge would receive the replies that the mirrors of all other edges send to the hub.
//
// The long format of acknowledgements needs `js_ack_fc_v2`, because it would bypass existing deny rules. Local clients may
// then still use the short one; from a link, that one is meant for another server. A link may use neither for the streams of
// MQTT and outboxes.
//
// Consumers owns it, and uses it on its reactor. The destructor does not unsubscribe. `host` is null after the reactor has
// closed, and then the methods do nothing.
#pragma once
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "jetstream/config/settings.h"
#include "jetstream/runtime/host.h"
#include "jetstream/setup/consumer_setup.h"
#include "jetstream/setup/stream_setup.h"

namespace pipit::js {

class ConsumerSubscriptions {
 public:
  static constexpr std::string_view kPullPrefix = "$JS.API.CONSUMER.MSG.NEXT.";

  // `receiver` outlives this.
  explicit ConsumerSubscriptions(Receiver& receiver) : receiver_(receiver) {}

  // Makes the shared subscriptions, unless they exist. Call it before add().
  void open(Host* host, const Settings& settings, const StreamSetup& stream);
  // `consumer` is new, or replaces the one of its name.
  void add(Host* host, const ConsumerSetup& consumer);
  void remove(Host* host, std::string_view consumer);
  // Ends all subscriptions.
  void close(Host* host);

  // These two are valid after open(). See ack_scope() and Consumer::World.
  const std::string& scope() const { return scope_; }
  const std::string& stream_tokens() const { return stream_tokens_; }

 private:
  Receiver& receiver_;
  std::string scope_, stream_tokens_;
  std::vector<Host::Subscription> shared_;
  std::map<std::string, Host::Subscription, std::less<>> flow_;  // by the consumer's name
};

}  // namespace pipit::js
