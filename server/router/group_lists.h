// Lets the results of different subjects share their queue groups, so that a cache miss does not
// copy the members again.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "server/router/match_result.h"

namespace pipit::router {

// An index of the lists that results still refer to; it owns none. One thread uses it, for one trie.
class GroupLists {
 public:
  // An estimate of what the index needs for a list, including expired slots.
  static constexpr size_t kBytesPerList = 320;

  // A list's key is the CrowdLeaf::groups_version of each leaf that it merges, in the walk's order.
  void begin_key() { key_.clear(); }
  void add_to_key(uint64_t version) { key_.push_back(version); }
  // The slot for the current key, valid until the next call. If it has expired, the caller fills it.
  std::weak_ptr<const GroupList>& slot() {
    if (lists_.size() >= sweep_at_) {
      std::erase_if(lists_, [](const auto& each) { return each.second.expired(); });
      sweep_at_ = 2 * lists_.size() + kFirstSweep;
    }
    return lists_[key_];
  }

 private:
  static constexpr size_t kFirstSweep = 8;

  std::vector<uint64_t> key_;
  std::map<std::vector<uint64_t>, std::weak_ptr<const GroupList>> lists_;
  size_t sweep_at_ = kFirstSweep;
};

}  // namespace pipit::router
