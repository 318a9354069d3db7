#include "server/process/mosquitto/acl_file.h"

#include <algorithm>
#include <cstddef>
#include <set>
#include <utility>

#include "protocol/mqtt/topics.h"
#include "protocol/quote.h"
#include "protocol/subject.h"
#include "server/accounts/permission_template.h"
#include "server/accounts/topic_rules.h"

namespace pipit::mosquitto {
namespace {

constexpr size_t kNowhere = std::string::npos;

std::string replaced(std::string text, std::string_view what, std::string_view by) {
  for (size_t at = 0; (at = text.find(what, at)) != kNowhere; at += by.size())
    text.replace(at, what.size(), by);
  return text;
}

size_t first_placeholder(std::string_view text) {
  return std::min(text.find("%u"), text.find("%c"));
}

bool has_placeholder_in_level(const std::string& topic) {
  const std::string spread = replaced("/" + topic + "/", "/", "//");
  return first_placeholder(replaced(replaced(spread, "/%u/", "/"), "/%c/", "/")) != kNowhere;
}

// Returns the first position that permissions would read as a template or an escape.
size_t first_ambiguity(std::string_view topic, bool is_pattern) {
  for (size_t begin = 0, end = 0; begin < topic.size(); begin = end + 1) {
    end = std::min(topic.find('/', begin), topic.size());
    const std::string level(topic.substr(begin, end - begin));
    const bool has_placeholder = is_pattern && first_placeholder(level) != kNowhere;
    if (level.find("{{") != kNowhere ||
        (has_placeholder &&
         replaced(replaced(level, "%u", "u"), "%c", "c").find_first_of("%{") != kNowhere))
      return begin;
  }
  return kNowhere;
}

// The subject with a wildcard for each token that has a template.
std::string with_wildcards(std::string subject) {
  for (size_t at = 0; (at = subject.find("{{")) != kNowhere;) {
    const size_t begin = subject.rfind('.', at) + 1;
    subject.replace(begin, subject.find('.', at) - begin, "*");
  }
  return subject;
}

void add_rule(const AclFile::Rule& rule, const std::string& subject, Permissions& to) {
  if (rule.reads) to.subscribe.allow.push_back(subject);
  if (rule.writes) to.publish.allow.push_back(subject);
  if (rule.reads || rule.writes) return;
  to.subscribe.deny.push_back(subject);
  to.publish.deny.push_back(subject);
}

}  // namespace

AclFile::AclFile(const std::string& path, bool ids_are_names, bool whole_levels, SourceFiles& files)
    : files_(files) {
  Section* section = &sections_[""];
  for (const SourceLine& line : files.read(path)) {
    const auto [key, rest] = split_word(line.text);
    if (key == "user" && !rest.empty())
      section = &sections_.try_emplace(std::string(rest), Section{line.place, {}}).first->second;
    else if (key == "topic" || key == "pattern")
      take_rule(line, rest, key == "topic" ? section->rules : patterns_);
    else
      files.fail(line.place, "expected `user NAME`, `topic` or `pattern`");
    if (files.has_failed()) return;
  }
  std::erase_if(patterns_, [&](const Rule& rule) {
    if (!whole_levels || (!rule.reads && !rule.writes) || !has_placeholder_in_level(rule.topic))
      return false;
    files.warn(rule.place, "left out: for the plugin, %u and %c have to be a whole level");
    return true;
  });
  if (ids_are_names)
    for (Rule& rule : patterns_) rule.topic = replaced(rule.topic, "%c", "%u");
}

void AclFile::take_rule(const SourceLine& line, std::string_view text, std::vector<Rule>& rules) {
  auto [access, topic] = split_word(text);
  if (topic.empty()) topic = std::exchange(access, "readwrite");
  const bool reads = access == "read" || access == "readwrite",
             writes = access == "write" || access == "readwrite";
  if (!reads && !writes && access != "deny")
    return files_.fail(line.place,
                       proto::quoted(access) + " is not read, write, readwrite or deny");
  if (!proto::mqtt::is_valid_filter(topic))
    return files_.fail(line.place, proto::quoted(topic) + " is not a valid topic filter");
  rules.push_back({line.place, std::string(topic), reads, writes});
}

std::vector<std::string> AclFile::subjects_of(const Rule& rule, std::string topic,
                                              bool is_pattern) const {
  if (const size_t at = first_ambiguity(topic, is_pattern); at != kNowhere) {
    const bool denies = !rule.reads && !rule.writes;
    files_.warn(rule.place, std::string("permissions cannot express this topic, so ") +
                                (denies ? "its whole level is denied" : "it is left out"));
    if (!denies) return {};
    topic = topic.substr(0, at) + "+/#";
  }
  if (is_pattern) topic = replaced(replaced(topic, "%u", "{{name()}}"), "%c", "{{client_id()}}");
  return subjects_of_filter(topic);
}

// Mosquitto asks the patterns only if none of the user's `own` lines has decided. In permissions, each `deny` wins.
void AclFile::add_pattern(const Rule& rule, std::string_view user, const Permissions& own,
                          Permissions& all) const {
  const bool has_name = rule.topic.find("%u") != kNowhere, allows = rule.reads || rule.writes;
  // Mosquitto applies no patterns to a user name that contains a wildcard.
  if (user.empty() ? has_name : user.find_first_of("+#") != kNowhere) return;
  const bool fits =
      !ClientNames{user, {}}.values("name()").value_or(std::vector<std::string>()).empty();
  if (has_name && !fits) {
    files_.warn(rule.place, "the name " + proto::quoted(user) +
                                " cannot replace %u, so this user gets fewer permissions");
    if (allows) return;
  }
  for (const std::string& subject : subjects_of(rule, rule.topic, true)) {
    if (allows) {
      add_rule(rule, subject, all);
      continue;
    }
    const std::string widest = with_wildcards(subject);
    for (const auto side : {&Permissions::publish, &Permissions::subscribe}) {
      const auto covers = [&](const std::string& allowed) {
        return proto::is_subset(widest, allowed) &&
               (!widest.starts_with('$') || allowed.starts_with('$'));
      };
      const auto meets = [&](const std::string& allowed) {
        return proto::collide(widest, allowed);
      };
      if (std::ranges::any_of((own.*side).allow, covers)) continue;
      (all.*side).deny.push_back(subject);
      if (std::ranges::any_of((own.*side).allow, meets))
        files_.warn(rule.place, "in Pipit this line also overrides the `topic` lines of " +
                                    (user.empty() ? "anonymous clients" : proto::quoted(user)));
    }
  }
}

Permissions AclFile::permissions_of(std::string_view user) const {
  Permissions own;
  if (const auto section = sections_.find(user); section != sections_.end())
    for (const Rule& rule : section->second.rules)
      for (const std::string& subject : subjects_of(rule, rule.topic, false))
        add_rule(rule, subject, own);
  return with_patterns(own, user);
}

Permissions AclFile::default_permissions() const { return with_patterns({}, "anybody"); }

Permissions AclFile::with_patterns(const Permissions& own, std::string_view user) const {
  Permissions all = own;
  for (const Rule& rule : patterns_) add_pattern(rule, user, own, all);
  for (SubjectPermissions* const side : {&all.publish, &all.subscribe}) {
    // An empty list would allow everything.
    if (side->allow.empty()) side->deny = {">"};
    for (std::vector<std::string>* const list : {&side->allow, &side->deny}) {
      const std::set<std::string> distinct(list->begin(), list->end());
      list->assign(distinct.begin(), distinct.end());
    }
  }
  return all;
}

}  // namespace pipit::mosquitto
