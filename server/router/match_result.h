// MatchResult: everybody interested in one literal subject, at one moment, grouped by reactor.
//
// Immutable once built. Counted: the cache that made it holds one reference, and each batch of mail
// to another reactor holds one more until it is delivered there.
#pragma once
#include <atomic>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/router/sub_ref.h"

namespace pipit::router {

// Shared subscriptions of MQTT with one name and different filters are groups of their own. In the trie such a group is
// called "QUEUE<kShareMark>FILTER". Other members of QUEUE join one of them, so that they still get a message once.
inline constexpr char kShareMark = '\t';  // no queue has it
inline std::string_view queue_of(std::string_view group) {
  return group.substr(0, group.find(kShareMark));
}

struct QueueGroup {
  std::string name;
  std::vector<SubRef> members;  // over all reactors and all patterns: one group by name
  uint32_t choice;  // one of so many at the front gets a message: not a leaf link, unless all are
  uint64_t weight = 0;     // if all are leaf links: the number of members at their other ends
  std::string share = {};  // the shared subscription among its members; empty: there is none

  // The link that has the `number`th of these members, 0 to weight - 1.
  uint32_t link_of(uint64_t number) const {
    uint32_t at = 0;
    for (; at + 1 < members.size(); ++at) {
      const uint32_t has = members_by_link(members[at].import);
      if (number < has) break;
      number -= has;
    }
    return at;
  }
};

using GroupList = std::vector<QueueGroup>;

struct ReactorSlice {
  uint16_t reactor;
  uint32_t begin, end;  // into MatchResult::plain
};

struct MatchResult {
  std::vector<SubRef> plain;           // sorted by reactor
  std::vector<ReactorSlice> slices;    // one per reactor that has plain members, ascending
  std::span<const QueueGroup> groups;  // one per queue name
  mutable std::atomic<uint32_t> refs{1};
  bool has_literal = false;  // a subscription names the subject without wildcards
  // The record of the first subscriber that got a message. Only for prefetching, by the reactor whose cache has this result.
  mutable const void* first_record = nullptr;
  std::shared_ptr<const GroupList> group_list;  // owns `groups`; other results may share it

  bool empty() const { return plain.empty() && groups.empty(); }
  // Whoever wants it is on this reactor, and in no queue group. False if nobody does.
  bool only_plain_on(uint16_t reactor) const {
    return slices.size() == 1 && groups.empty() && slices.front().reactor == reactor;
  }
  // The last slice is of service imports, no reactor's.
  bool crosses_border() const { return !slices.empty() && slices.back().reactor == kBorder; }
  std::span<const SubRef> plain_on(const ReactorSlice& s) const {
    return {plain.data() + s.begin, plain.data() + s.end};
  }
};

// One reference to a MatchResult.
class MatchRef {
 public:
  MatchRef() = default;
  explicit MatchRef(const MatchResult* adopted) : result_(adopted) {}
  MatchRef(MatchRef&& other) noexcept : result_(std::exchange(other.result_, nullptr)) {}
  MatchRef& operator=(MatchRef&& other) noexcept {
    if (this != &other) {
      reset();
      result_ = std::exchange(other.result_, nullptr);
    }
    return *this;
  }
  ~MatchRef() { reset(); }
  static MatchRef share(const MatchResult* result) {
    result->refs.fetch_add(1, std::memory_order_relaxed);
    return MatchRef(result);
  }
  void reset() {
    // acq_rel: the last release must see every other holder's reads finished before it frees.
    if (result_ != nullptr && result_->refs.fetch_sub(1, std::memory_order_acq_rel) == 1)
      destroy(result_);
    result_ = nullptr;
  }
  // Gives the reference to the caller.
  const MatchResult* detach() { return std::exchange(result_, nullptr); }
  const MatchResult* operator->() const { return result_; }
  const MatchResult& operator*() const { return *result_; }
  explicit operator bool() const { return result_ != nullptr; }

 private:
  // Not inline, so that moving a reference, or releasing one of several, does not pay for its registers.
  [[gnu::noinline]] static void destroy(const MatchResult* result) { delete result; }

  const MatchResult* result_ = nullptr;
};

}  // namespace pipit::router
