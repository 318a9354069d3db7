#include "server/parts/mqtt/sessions/filters.h"

#include <algorithm>
#include <utility>

#include "protocol/mqtt/topics.h"
#include "protocol/short_hash.h"
#include "protocol/subject.h"
#include "server/router/match_result.h"

namespace pipit::mqtt {

std::string common_pattern(std::string_view a, std::string_view b) {
  for (std::string common;; common += '.') {
    if (a == ">" || b == ">") return common.append(a == ">" ? b : a);
    const std::string_view of_a = a.substr(0, a.find('.')), of_b = b.substr(0, b.find('.'));
    common += of_a == "*" ? of_b : of_a;
    if (of_a.size() == a.size()) return common;
    a.remove_prefix(of_a.size() + 1);
    b.remove_prefix(of_b.size() + 1);
  }
}

std::optional<SharedFilter> split_shared(std::string_view filter) {
  constexpr std::string_view kShare = "$share/";
  if (!filter.starts_with(kShare)) return SharedFilter{{}, filter};
  const std::string_view rest = filter.substr(kShare.size());
  const size_t slash = rest.find('/');
  if (slash == rest.npos || slash == 0 || slash + 1 == rest.size()) return {};
  const SharedFilter split{rest.substr(0, slash), rest.substr(slash + 1)};
  if (split.group.find_first_of("+#") != split.group.npos) return {};
  return split;
}

std::string_view parent_of(std::string_view filter) {
  return filter.ends_with("/#") ? filter.substr(0, filter.size() - 2) : std::string_view();
}

std::vector<QueueFilter> queue_filters_of(std::string_view filter) {
  const std::optional<SharedFilter> split = split_shared(filter);
  if (!split) return {};
  std::string group;
  if (!split->group.empty())
    group = proto::mqtt::subject_of_topic(split->group) + router::kShareMark +
            proto::short_hash(split->filter);
  std::vector<QueueFilter> wishes{{proto::mqtt::pattern_of_filter(split->filter), group}};
  if (const std::string_view parent = parent_of(split->filter); !parent.empty())
    wishes.push_back({proto::mqtt::pattern_of_filter(parent), group});
  return wishes;
}

bool may_subscribe(const PermissionSet* permissions, const QueueFilter& wish) {
  return permissions == nullptr ||
         permissions->may_subscribe(wish.pattern, router::queue_of(wish.group));
}

bool may_read(const PermissionSet* permissions, std::string_view pattern, std::string_view group,
              std::string_view subject) {
  if (permissions == nullptr) return true;
  const std::string_view queue = router::queue_of(group);
  return permissions->may_subscribe(pattern, queue) && permissions->may_receive(subject, queue);
}

ReadRules::ReadRules(const PermissionSet& permissions)
    : ReadRules(permissions, permissions.permissions().subscribe) {}

ReadRules::ReadRules(const PermissionSet& permissions, SubjectPermissions rules)
    : permissions_(permissions),
      unfiltered_({.subscribe = rules}),
      denied_(std::move(rules.deny)) {}

bool ReadRules::allow(const QueueFilter& wish) const { return may_subscribe(&unfiltered_, wish); }

bool ReadRules::cover(const QueueFilter& wish) const {
  const std::string_view queue = router::queue_of(wish.group);
  if (!allow(wish) || !permissions_.may_receive(wish.pattern, queue)) return false;
  return std::ranges::none_of(denied_, [&](std::string_view rule) {
    const size_t space = rule.find(' ');
    if (space != rule.npos) {
      const std::string_view group = rule.substr(space + 1);
      if (queue.empty() || (group != queue && !proto::is_subset(queue, group))) return false;
    }
    // A filter that begins with a wildcard matches no topic that begins with '$'.
    if (rule.starts_with('$') && !wish.pattern.starts_with('$')) return false;
    return proto::collide(rule.substr(0, space), wish.pattern);
  });
}

bool is_parent_denied(const PermissionSet* permissions, std::string_view filter) {
  if (permissions == nullptr || parent_of(filter).empty()) return false;
  const std::vector<QueueFilter> wishes = queue_filters_of(filter);
  return wishes.size() > 1 &&
         !may_read(permissions, wishes[1].pattern, wishes[1].group, wishes[1].pattern);
}

void add_wishes(const Session& session, const SessionSubscription& sub, QueueFilters& wishes) {
  if (!sub.by_queue) return;
  for (QueueFilter& wish : queue_filters_of(sub.filter)) {
    // A denied member keeps its seat, and so its queue. The seat accepts no message.
    const bool is_denied =
        !wish.group.empty() && !may_subscribe(session.access.group_permissions().get(), wish);
    if (session.access.readable().empty() || !wish.group.empty())
      wishes.insert(std::move(wish));
    else
      for (const std::string& readable : session.access.readable())
        if (proto::collide(wish.pattern, readable))
          wishes.insert({common_pattern(wish.pattern, readable), {}});
    if (sub.without_parent || is_denied) break;
  }
}

QueueFilters queue_filters_of(const Session& session) {
  QueueFilters wishes;
  for (const SessionSubscription& sub : session.subscriptions) add_wishes(session, sub, wishes);
  return wishes;
}

std::string own_prefix(std::string_view hash) {
  return std::string(kOwnSubjects).append(hash).append(".");
}

std::vector<std::string> queue_patterns(std::string_view client_id, const QueueFilters& wishes) {
  std::vector<std::string> all;
  all.reserve(wishes.size());
  for (const QueueFilter& wish : wishes)
    all.push_back(wish.group.empty() ? wish.pattern
                                     : own_prefix(proto::short_hash(client_id)) + ">");
  return all;
}

std::vector<std::string> widest_patterns(std::vector<std::string> all) {
  std::ranges::sort(all);
  all.erase(std::unique(all.begin(), all.end()), all.end());
  std::vector<std::string> wide;
  for (const std::string& pattern : all)
    if (proto::has_wildcard(pattern)) wide.push_back(pattern);
  std::erase_if(all, [&](const std::string& pattern) {
    return std::ranges::any_of(wide, [&](const std::string& other) {
      return other != pattern && proto::is_subset(pattern, other);
    });
  });
  return all;
}

}  // namespace pipit::mqtt
