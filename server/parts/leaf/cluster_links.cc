#include "server/parts/leaf/cluster_links.h"

#include <algorithm>
#include <cstddef>

#include "protocol/header_edit.h"
#include "protocol/jetstream/expected_id.h"
#include "server/broker/endpoint.h"
#include "server/broker/reactor.h"
#include "server/parts/leaf/leaf_rules.h"

namespace pipit {

std::string without_expected_id(std::string_view headers) {
  std::string block(headers);
  proto::remove_header(block, js::kExpectedIdHeader);
  // The name may also be part of another line. nats-server matches it only in this letter case.
  for (size_t at = block.find(js::kExpectedIdHeader); at != std::string::npos;
       at = block.find(js::kExpectedIdHeader, at))
    block[at] = 'n';
  return block;
}

void ClusterLinks::set(const Endpoint& link, std::shared_ptr<const LeafRules> rules) {
  const std::lock_guard lock(mutex_);
  links_[{link.reactor().index(), link.slot()}] = std::move(rules);
}

void ClusterLinks::remove(const Endpoint& link) {
  const std::lock_guard lock(mutex_);
  links_.erase({link.reactor().index(), link.slot()});
}

bool ClusterLinks::would_receive(const Endpoint& publisher, std::string_view subject) const {
  if (const std::lock_guard lock(mutex_); links_.empty()) return false;
  Reactor& reactor = publisher.reactor();
  std::string mapped;
  if (const Mappings* const mappings = publisher.account().mappings();
      mappings != nullptr && mappings->apply(subject, mapped, reactor.random()))
    subject = mapped;
  if (subject.empty()) return false;
  const auto destinations = reactor.delivery().destinations(publisher.account(), subject);
  const std::lock_guard lock(mutex_);
  for (const Delivery::Destination& destination : destinations) {
    const auto receives = [&](const router::SubRef& ref) {
      const auto link = links_.find({ref.reactor, ref.connection});
      return link != links_.end() && link->second->may_send(destination.subject);
    };
    if (std::ranges::any_of(destination.match->plain, receives)) return true;
    for (const router::QueueGroup& group : destination.match->groups)
      if (std::ranges::any_of(group.members, receives)) return true;
  }
  return false;
}

}  // namespace pipit
