// Rules of permissions that are spelled as topics of MQTT, such as "secret/#". As subjects they match no such topic. Pure.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "pipit/options.h"
#include "server/accounts/way_in.h"

namespace pipit {

// The subjects that a topic filter matches: "a/#" gives "a" and "a.>". Keeps templates. Empty: the filter is invalid.
std::vector<std::string> subjects_of_filter(std::string_view filter);

// For Protocol::mqtt, adds to each `deny` list the subjects of its rules that have a '/' and a whole level '+' or '#'. Call it
// before templates are filled, so that no value of a client or token turns a rule into a filter.
void add_topic_rules(SubjectPermissions& publish, SubjectPermissions& subscribe, Protocol protocol);
inline Permissions with_topic_rules(Permissions permissions, Protocol protocol) {
  add_topic_rules(permissions.publish, permissions.subscribe, protocol);
  return permissions;
}

// Returns a warning that suggests subjects for `rule`, or empty if it does not look like a topic.
std::string topic_rule_warning(std::string_view rule, bool in_deny);

}  // namespace pipit
