#include "server/accounts/topic_rules.h"

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/options.h"
#include "protocol/ascii.h"
#include "protocol/mqtt/topics.h"
#include "protocol/quote.h"
#include "protocol/subject.h"
#include "server/accounts/permission_template.h"
#include "server/accounts/way_in.h"

namespace pipit {
namespace {

constexpr std::string_view kEmptyTemplate = "{{}}";

// A rule without the text of its templates: the name of a claim may contain dots and slashes.
class BareRule {
 public:
  explicit BareRule(std::string_view rule) {
    split_template(rule, parts_);
    for (const auto& [before, call] : parts_)
      text_.append(before).append(call.empty() ? "" : kEmptyTemplate);
  }

  std::string_view text() const { return text_; }

  // `subject` was made from text().
  std::string with_templates(std::string subject) const {
    size_t at = 0;
    for (const auto& [before, call] : parts_) {
      at = subject.find(kEmptyTemplate, at);
      if (at == std::string::npos) break;
      subject.insert(at + 2, call);
      at += kEmptyTemplate.size() + call.size();
    }
    return subject;
  }

 private:
  std::vector<TemplatePart> parts_;
  std::string text_;
};

bool is_wildcard_filter(std::string_view rule) {
  if (rule.find('/') == std::string_view::npos) return false;
  const BareRule bare(rule);
  return bare.text().find('/') != std::string_view::npos &&
         proto::mqtt::is_valid_filter(bare.text()) && !proto::mqtt::is_valid_topic(bare.text());
}

// True if the rule has a '/' that is not an escape from protocol/mqtt/topics.h.
bool has_plain_slash(std::string_view rule) {
  const std::string text = "." + std::string(rule) + ".";
  for (size_t at = 0; (at = text.find('/', at)) != std::string::npos; at += 2) {
    const std::string_view around = std::string_view(text).substr(at - 1);
    if (text[at + 1] != '/' && text[at + 1] != '_' && !around.starts_with("./.") &&
        !around.starts_with("./*.") && !around.starts_with("./>."))
      return true;
  }
  return false;
}

// A space may be part of a topic, or may precede a queue name. Both interpretations are denied.
std::vector<std::string> denied_by_filter(std::string_view rule, bool with_queue) {
  std::vector<std::string> subjects;
  if (is_wildcard_filter(rule)) subjects = subjects_of_filter(rule);
  const size_t blank = rule.find_last_of(proto::kWhitespace);
  if (!with_queue || blank == std::string_view::npos) return subjects;
  const std::string_view filter = proto::trimmed(rule.substr(0, blank));
  if (is_wildcard_filter(filter) && proto::is_valid_subject(rule.substr(blank + 1)))
    for (const std::string& subject : subjects_of_filter(filter))
      subjects.push_back(subject + std::string(rule.substr(blank)));
  return subjects;
}

}  // namespace

std::vector<std::string> subjects_of_filter(std::string_view filter) {
  const BareRule bare(filter);
  const std::string_view text = bare.text();
  std::vector<std::string> subjects;
  if (!proto::mqtt::is_valid_filter(text)) return subjects;
  if (text.size() > 2 && text.ends_with("/#"))
    subjects.push_back(
        bare.with_templates(proto::mqtt::pattern_of_filter(text.substr(0, text.size() - 2))));
  subjects.push_back(bare.with_templates(proto::mqtt::pattern_of_filter(text)));
  return subjects;
}

void add_topic_rules(SubjectPermissions& publish, SubjectPermissions& subscribe,
                     Protocol protocol) {
  if (protocol != Protocol::mqtt) return;
  for (std::vector<std::string>* const deny : {&publish.deny, &subscribe.deny})
    for (size_t i = 0, written = deny->size(); i < written; ++i) {
      const std::vector<std::string> more = denied_by_filter((*deny)[i], deny == &subscribe.deny);
      deny->insert(deny->end(), more.begin(), more.end());
    }
}

std::string topic_rule_warning(std::string_view rule, bool in_deny) {
  if (rule != "#" && rule.find('/') == std::string_view::npos) return {};
  std::vector<std::string> meant = denied_by_filter(rule, true);
  const bool denies = in_deny && !meant.empty();
  if (meant.empty() && rule != "#" && !has_plain_slash(BareRule(rule).text())) return {};
  if (meant.empty()) meant = subjects_of_filter(rule);
  std::string subjects;
  for (const std::string& subject : meant)
    subjects += (subjects.empty() ? "" : " and ") + proto::quoted(subject);
  if (denies)
    return proto::quoted(rule) +
           " is a topic filter, so it applies only to MQTT clients; for all " + "clients write " +
           subjects;
  return proto::quoted(rule) + " is read as a subject; " +
         (meant.empty() ? "as a topic filter of MQTT it is not valid"
                        : "for the topic of MQTT write " + subjects);
}

}  // namespace pipit
