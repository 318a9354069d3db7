#include "jetstream/stream/consumer_subscriptions.h"

#include "jetstream/config/job_keys.h"
#include "protocol/jetstream/ack_subject.h"

namespace pipit::js {

void ConsumerSubscriptions::open(Host* host, const Settings& settings, const StreamSetup& stream) {
  if (host == nullptr || !shared_.empty()) return;
  const auto subscribe = [&](std::string_view prefix, const std::string& rest, bool for_links) {
    const std::string subject = std::string(prefix) + rest;
    shared_.push_back(for_links ? host->subscribe(subject, {}, receiver_)
                                : host->subscribe_locally(subject, receiver_));
  };
  const bool is_internal = is_servers_own(stream.config);
  const bool is_long = *settings.ack_fc_v2 && !is_internal;
  scope_ = ack_scope(settings.domain, settings.account);
  stream_tokens_ = is_long ? scope_ + stream.name() : stream.name();
  subscribe(kPullPrefix, stream.name() + ".*", true);
  subscribe(kAckPrefix, stream.name() + ".*.*.*.*.*.*", !is_internal && !is_long);
  if (is_long) subscribe(kAckPrefix, scope_ + stream.name() + ".*.*.*.*.*.>", true);
}

void ConsumerSubscriptions::add(Host* host, const ConsumerSetup& consumer) {
  if (!consumer.rules().flow_control) return remove(host, consumer.name());
  if (host == nullptr || flow_.contains(consumer.name())) return;
  const std::string subject =
      std::string(kFlowPrefix) + stream_tokens_ + '.' + consumer.name() + ".*";
  flow_.emplace(consumer.name(), host->subscribe(subject, {}, receiver_));
}

void ConsumerSubscriptions::remove(Host* host, std::string_view consumer) {
  const auto found = flow_.find(consumer);
  if (host == nullptr || found == flow_.end()) return;
  host->unsubscribe(found->second);
  flow_.erase(found);
}

void ConsumerSubscriptions::close(Host* host) {
  if (host == nullptr) return;
  for (const Host::Subscription each : shared_) host->unsubscribe(each);
  for (const auto& [name, each] : flow_) host->unsubscribe(each);
  shared_.clear();
  flow_.clear();
}

}  // namespace pipit::js
