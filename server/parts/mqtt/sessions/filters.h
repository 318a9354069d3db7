// Converts MQTT topic filters to subjects and queue groups. These functions have no side effects.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/parts/mqtt/sessions/session.h"

namespace pipit::mqtt {

struct SharedFilter {
  std::string_view group, filter;  // `group` is empty unless the filter is shared
};
// Returns nullopt if "$share/" lacks a group or a filter.
std::optional<SharedFilter> split_shared(std::string_view filter);
// "a" for "a/#", which matches this topic as well. Empty for other filters.
std::string_view parent_of(std::string_view filter);

// Returns the intersection of two patterns, which must overlap.
std::string common_pattern(std::string_view a, std::string_view b);

// Returns one or two filters, or none if split_shared() rejects `filter`.
std::vector<QueueFilter> queue_filters_of(std::string_view filter);
// In both functions, null permissions allow everything. `subject` has to match the pattern.
bool may_subscribe(const PermissionSet* permissions, const QueueFilter& wish);
bool may_read(const PermissionSet* permissions, std::string_view pattern, std::string_view group,
              std::string_view subject);
// A user's `subscribe` rules, as they apply to all topics of a filter. `filter_subscriptions` grants nothing here.
class ReadRules {
 public:
  // `permissions` outlives this.
  explicit ReadRules(const PermissionSet& permissions);
  // Whether the user may subscribe to the filter. A `deny` rule may still hide some of its topics.
  bool allow(const QueueFilter& wish) const;
  // Whether the user may receive every topic that the filter matches.
  bool cover(const QueueFilter& wish) const;

 private:
  ReadRules(const PermissionSet& permissions, SubjectPermissions rules);

  const PermissionSet& permissions_;
  const PermissionSet unfiltered_;  // the same without `filter_subscriptions`
  const std::vector<std::string> denied_;
};
// True for a filter "a/#" if the permissions, which may be null, hide the topic "a".
bool is_parent_denied(const PermissionSet* permissions, std::string_view filter);

// The filters of all subscriptions that use the session's queue.
QueueFilters queue_filters_of(const Session& session);
// Adds the queue filters of one subscription.
void add_wishes(const Session& session, const SessionSubscription& sub, QueueFilters& wishes);

// A message for a shared subscription is queued for one session alone: under this prefix and its subject.
// `hash`: of the client id.
std::string own_prefix(std::string_view hash);
inline constexpr std::string_view kOwnSubjects = "$MQTT.share.";
// The pattern that this client's queue uses for each filter.
std::vector<std::string> queue_patterns(std::string_view client_id, const QueueFilters& wishes);
// Sorted, and without the patterns that another one contains.
std::vector<std::string> widest_patterns(std::vector<std::string> all);

}  // namespace pipit::mqtt
