#include "server/parts/leaf/leaf_directory.h"

#include <algorithm>

#include "server/broker/link_id.h"

namespace pipit {

uint32_t LeafDirectory::enter_cluster(const std::string& name, const Account& account) {
  if (name.empty()) return 0;
  const std::lock_guard lock(mutex_);
  auto cluster = std::ranges::find_if(clusters_, [&](const auto& each) {
    return each.second.account == &account && each.second.name == name;
  });
  // Numbers are reused as late as possible, because messages from the previous cluster may be in flight.
  while (cluster == clusters_.end()) {
    last_cluster_ = last_cluster_ % kMaxClusters + 1;
    if (!clusters_.contains(last_cluster_))
      cluster = clusters_.emplace(last_cluster_, Cluster{name, &account}).first;
  }
  ++cluster->second.links;
  return cluster->first;
}

void LeafDirectory::leave_cluster(uint32_t number) {
  const std::lock_guard lock(mutex_);
  const auto cluster = clusters_.find(number);
  if (cluster != clusters_.end() && --cluster->second.links == 0) clusters_.erase(cluster);
}

bool LeafDirectory::join(const Leaf& leaf, int64_t max) {
  const std::lock_guard lock(mutex_);
  if (max >= 0 && std::ranges::count(leaves_, leaf.account, &Leaf::account) >= max) return false;
  leaves_.push_back(leaf);
  return true;
}

void LeafDirectory::leave(const Origin& link) {
  const std::lock_guard lock(mutex_);
  std::erase_if(leaves_, [&](const Leaf& leaf) { return leaf.link.cid == link.cid; });
}

bool LeafDirectory::leave_if_surplus(const Leaf& leaf, int64_t max) {
  const std::lock_guard lock(mutex_);
  if (max < 0 || std::ranges::count(leaves_, leaf.account, &Leaf::account) <= max) return false;
  return std::erase_if(leaves_, [&](const Leaf& one) { return one.link.cid == leaf.link.cid; }) > 0;
}

std::optional<LeafDirectory::Leaf> LeafDirectory::twin_of(const Leaf& leaf) {
  const std::lock_guard lock(mutex_);
  for (const Leaf& other : leaves_)
    if (!leaf.remote_account.empty() && other.link.cid != leaf.link.cid &&
        other.server_name == leaf.server_name && other.cluster == leaf.cluster &&
        other.remote_account == leaf.remote_account && other.account == leaf.account)
      return other;
  return std::nullopt;
}

size_t LeafDirectory::count(const Account& account) const {
  const std::lock_guard lock(mutex_);
  return static_cast<size_t>(std::ranges::count(leaves_, &account, &Leaf::account));
}

}  // namespace pipit
