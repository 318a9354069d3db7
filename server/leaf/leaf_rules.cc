#include "server/leaf/leaf_rules.h"

#include <algorithm>
#include <utility>

#include "protocol/subject.h"

namespace pipit {

void keep_apis_apart(SubjectPermissions& rules) {
  for (const char* const own : {"$JS.API.>", "$KV.>", "$OBJ.>"}) rules.deny.emplace_back(own);
}

LeafRules::LeafRules(SubjectPermissions sent, SubjectPermissions taken, bool enforced,
                     std::string inbox)
    : allowed_(taken.allow),
      sends_ordinary_(allows_ordinary(sent)),
      takes_ordinary_(allows_ordinary(taken)),
      enforced_(enforced),
      inbox_(std::move(inbox)) {
  // Each server keeps the sessions of its own MQTT clients.
  for (SubjectPermissions* const rules : {&sent, &taken}) rules->deny.emplace_back("$MQTT.>");
  Permissions rights;
  rights.publish = std::move(sent);
  sent_ = std::make_unique<const PermissionSet>(rights);
  rights.publish = taken;
  rights.subscribe.deny = std::move(taken.deny);
  taken_ = std::make_unique<const PermissionSet>(rights);
}

bool LeafRules::allows_ordinary(const SubjectPermissions& rules) {
  return rules.allow.empty() && std::ranges::none_of(rules.deny, is_ordinary);
}

bool LeafRules::may_want(std::string_view pattern) const {
  return !proto::is_valid_literal(pattern) || sent_->may_publish(pattern) || is_answer(pattern);
}

bool LeafRules::announces(std::string_view pattern) const {
  if (is_answer(pattern) || is_for_inbox(pattern)) return true;
  if (!taken_->may_subscribe(pattern, {})) return false;
  return allowed_.empty() || std::ranges::any_of(allowed_, [&](const std::string& allowed) {
           return proto::collide(allowed, pattern);
         });
}

}  // namespace pipit
