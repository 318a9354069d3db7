// What a topic filter of MQTT means in subjects and queue groups. Pure.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/mqtt/sessions/session.h"

namespace pipit::mqtt {

struct SharedFilter {
  std::string_view group, filter;  // no group: it is not shared
};
// Nothing: "$share/" without a group or a filter.
std::optional<SharedFilter> split_shared(std::string_view filter);
// "a" for "a/#", which matches this topic as well. Empty for other filters.
std::string_view parent_of(std::string_view filter);

// One or two; none if split_shared() refuses it.
std::vector<QueueFilter> wishes_of(std::string_view filter);
// Of all subscriptions that go by the queue.
std::vector<QueueFilter> wishes_of(const Session& session);

// A message for a shared subscription is queued for one session alone: under this prefix and its subject.
// `hash`: of the client id.
std::string own_prefix(std::string_view hash);
inline constexpr std::string_view kOwnSubjects = "$MQTT.share.";
// The patterns that the queue of a session takes. None contains another.
std::vector<std::string> queue_patterns(const Session& session);

}  // namespace pipit::mqtt
