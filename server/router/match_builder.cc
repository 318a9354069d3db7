#include "server/router/match_builder.h"

#include <algorithm>
#include <tuple>

#include "pipit/result.h"
#include "server/router/child_table.h"

namespace pipit::router {
namespace {

void append(std::vector<SubRef>& refs, const Leaf& leaf) {
  if (!leaf.is_crowd) {
    refs.push_back(leaf.solo()->ref);
    return;
  }
  const RefSet* set = leaf.crowd()->plain.load(std::memory_order_acquire);  // R3
  if (set == nullptr) return;
  set->for_each_chunk([&](std::span<const SubRef> members) {
    refs.insert(refs.end(), members.begin(), members.end());
  });
}

// By reactor and otherwise as it was: one pass to count, one to place.
void sort_by_reactor(std::vector<SubRef>& refs) {
  const auto earlier = [](const SubRef& a, const SubRef& b) { return a.reactor < b.reactor; };
  if (std::is_sorted(refs.begin(), refs.end(), earlier)) return;
  const uint16_t highest = std::max_element(refs.begin(), refs.end(), earlier)->reactor;
  std::vector<size_t> next(size_t{highest} + 1);
  for (const SubRef& ref : refs) ++next[ref.reactor];
  size_t begin = 0;
  for (size_t& place : next) begin += std::exchange(place, begin);
  std::vector<SubRef> sorted(refs.size());
  for (const SubRef& ref : refs) sorted[next[ref.reactor]++] = ref;
  refs.swap(sorted);
}

void slice(const std::vector<SubRef>& refs, std::vector<ReactorSlice>& slices) {
  for (uint32_t begin = 0, size = static_cast<uint32_t>(refs.size()); begin < size;) {
    const uint16_t reactor = refs[begin].reactor;
    uint32_t end = begin + 1;
    while (end < size && refs[end].reactor == reactor) ++end;
    slices.push_back({reactor, begin, end});
    begin = end;
  }
}

struct NamedGroup {
  std::string_view queue;
  std::string_view share;  // empty: it is no shared subscription
  const Leaf *pattern, *members;

  bool operator<(const NamedGroup& other) const {
    return std::tie(queue, share) < std::tie(other.queue, other.share);
  }
};

// The other members of a queue join one shared subscription, if possible one with their own pattern. `named` is sorted, and
// stays so.
void join_shares(std::vector<NamedGroup>& named) {
  for (auto begin = named.begin(), end = begin; begin != named.end(); begin = end) {
    end = std::find_if(begin, named.end(),
                       [&](const NamedGroup& g) { return g.queue != begin->queue; });
    const auto shares =
        std::find_if(begin, end, [](const NamedGroup& g) { return !g.share.empty(); });
    if (shares == begin || shares == end) continue;
    auto joined = std::find_first_of(
        shares, end, begin, shares,
        [](const NamedGroup& a, const NamedGroup& b) { return a.pattern == b.pattern; });
    if (joined == end) joined = shares;
    for (auto other = begin; other != shares; ++other) other->share = joined->share;
    std::rotate(begin, shares, joined);
  }
}

// The groups of one name on all patterns that matched are one group.
void merge(std::vector<NamedGroup>& named, std::vector<QueueGroup>& groups) {
  std::sort(named.begin(), named.end());
  join_shares(named);
  for (size_t begin = 0; begin < named.size();) {
    const NamedGroup& first = named[begin];
    std::vector<SubRef> members;
    for (; begin < named.size() && !(first < named[begin]); ++begin)
      append(members, *named[begin].members);
    // A leaf is empty for a moment while its last member leaves.
    if (members.empty()) continue;
    const auto links = std::partition(members.begin(), members.end(),
                                      [](const SubRef& ref) { return ref.import < kByLink; });
    const auto others = static_cast<uint32_t>(links - members.begin());
    const auto all = static_cast<uint32_t>(members.size());
    uint64_t weight = 0;
    if (others == 0)
      for (const SubRef& link : members) weight += members_by_link(link.import);
    groups.push_back({std::string(first.queue), std::move(members), others != 0 ? others : all,
                      weight, std::string(first.share)});
  }
}

}  // namespace

void MatchBuilder::fill(MatchResult& result, GroupLists* shared) const {
  PIPIT_ASSERT(result.plain.empty() && result.groups.empty());
  result.has_literal = has_literal;
  // One plain subscription is the most common result, and needs no sorting or merging.
  if (size_ == 1 && !first_[0]->is_crowd) {
    const SubRef& ref = first_[0]->solo()->ref;
    result.plain.push_back(ref);
    result.slices.push_back({ref.reactor, 0, 1});
    result.group_list = nullptr;
    return;
  }
  MatchBuilder with_groups;
  for_each_leaf([&](const Leaf& leaf) {
    append(result.plain, leaf);
    if (leaf.is_crowd && !leaf.crowd()->groups.load(std::memory_order_acquire).empty())
      with_groups.add(&leaf);
  });
  sort_by_reactor(result.plain);
  slice(result.plain, result.slices);
  // A reused result keeps its previous list alive until the lookup is over.
  result.group_list = with_groups.empty() ? nullptr : with_groups.find_groups(shared);
  if (result.group_list) result.groups = *result.group_list;
}

std::shared_ptr<const GroupList> MatchBuilder::find_groups(GroupLists* shared) const {
  if (shared == nullptr) return merge_groups();
  shared->begin_key();
  for_each_leaf([&](const Leaf& leaf) {
    shared->add_to_key(leaf.crowd()->groups_version.load(std::memory_order_acquire));
  });
  std::weak_ptr<const GroupList>& slot = shared->slot();
  std::shared_ptr<const GroupList> list = slot.lock();
  if (!list) slot = list = merge_groups();
  return list;
}

std::shared_ptr<const GroupList> MatchBuilder::merge_groups() const {
  std::vector<NamedGroup> named;
  for_each_leaf([&](const Leaf& leaf) {
    for_each_child(leaf.crowd()->groups, [&](Link child) {
      const std::string_view name = child.leaf()->text(), queue = queue_of(name);
      named.push_back({queue, queue == name ? std::string_view() : name, &leaf, child.leaf()});
    });
  });
  auto list = std::make_shared<GroupList>();
  merge(named, *list);
  return list;
}

}  // namespace pipit::router
