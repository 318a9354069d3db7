#include "server/accounts/permission_template.h"

#include <algorithm>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/mqtt/topics.h"
#include "protocol/quote.h"
#include "protocol/reserved_tokens.h"
#include "protocol/subject.h"

namespace pipit {
namespace {

constexpr std::string_view kTemplateOpen = "{{", kTemplateClose = "}}";
// The only subject of a `reply` list that allows nothing. No message reaches a subscriber there.
constexpr std::string_view kNoReply = "$PIPIT.NONE";
// In `deny`, this replaces a name that cannot be a subject token.
constexpr std::string_view kAnyValue = ">";

std::string as_text(std::string_view call) {
  return std::string(kTemplateOpen).append(call).append(kTemplateClose);
}

// A pattern that matches everything from the last token of `before` on.
std::string all_from_last_token(std::string_view before) {
  const size_t end = before.find_last_of(". \t");
  return std::string(before.substr(0, end == before.npos ? 0 : end + 1)) + ">";
}

// Returns one rule for each combination of template values.
Result<std::vector<std::string>> expand_rule(const std::string& rule, bool in_deny,
                                             const TemplateCall& call) {
  std::vector<TemplatePart> parts;
  split_template(rule, parts);
  std::vector<std::string> rules = {{}};
  for (const TemplatePart& part : parts) {
    for (std::string& each : rules) each += part.text;
    if (part.call.empty()) continue;
    auto values = call(part.call, in_deny);
    if (!values.ok()) return values.take_error();
    if (in_deny && values.value().size() == 1 && values.value().front() == kAnyValue) {
      for (std::string& each : rules) each = all_from_last_token(each);
      return rules;
    }
    // A rule with a queue also closes the other queues of its subject, so it has to stay.
    if (values.value().empty() && !in_deny && !rules.empty() &&
        rules.front().find_first_of(proto::kWhitespace) != std::string::npos)
      values.value().push_back(as_text(part.call));
    if (rules.size() * values.value().size() > kMaxTemplateSubjects)
      return Error{Errc::invalid_argument, 0, "expand_templates",
                   "its claims expand to too many subjects"};
    std::vector<std::string> longer;
    for (const std::string& value : values.value())
      for (const std::string& each : rules) longer.push_back(each + value);
    rules = std::move(longer);
  }
  if (!in_deny)
    std::erase_if(rules, [&rule](const std::string& each) { return becomes_reserved(rule, each); });
  return rules;
}

std::string_view without_queue(std::string_view rule) {
  return rule.substr(0, rule.find_first_of(proto::kWhitespace));
}

// True if the second token of `rule` is that of the server's own inboxes, and the first one matches theirs.
bool names_local_inboxes(std::string_view rule) {
  const std::string_view local = proto::kLocalInboxes;
  return rule.starts_with(local) ||
         (rule.starts_with("*.") && rule.substr(1).starts_with(local.substr(local.find('.'))));
}

bool is_wide_template(std::string_view rule) {
  return rule.starts_with("*.") && without_queue(rule).find(kTemplateOpen) != rule.npos;
}

// True if the first template of a wide rule names the user, and no further wildcard stands before it.
bool covers_own_inbox(std::string_view rule, std::string_view user_template) {
  std::vector<TemplatePart> parts, user;
  split_template(rule.substr(1), parts);
  split_template(user_template, user);
  const std::string call = proto::lowered(parts.front().call);
  return parts.front().text.find('*') == std::string_view::npos &&
         (call == "name()" || call == "subject()" || parts.front().call == "claim(sub)" ||
          (user.size() == 2 && parts.front().call == user.front().call));
}

}  // namespace

std::string split_template(std::string_view text, std::vector<TemplatePart>& parts) {
  std::string fault;
  for (size_t open = 0; (open = text.find(kTemplateOpen)) != text.npos;) {
    const size_t begin = open + kTemplateOpen.size(), close = text.find(kTemplateClose, begin);
    const std::string_view call = proto::trimmed(text.substr(begin, close - begin));
    if (close == text.npos || call.empty()) {
      fault = (close == text.npos ? "}} is missing in " : "a template is empty in ") +
              proto::quoted(text);
      break;
    }
    parts.push_back({text.substr(0, open), call});
    text.remove_prefix(close + kTemplateClose.size());
  }
  parts.push_back({text, {}});
  return fault;
}

bool fits_token(std::string_view value) {
  constexpr std::string_view kReplacement = "\xEF\xBF\xBD";  // replaces invalid UTF-8
  return !value.empty() && value.find(kReplacement) == value.npos &&
         std::ranges::none_of(value, [](char c) {
           return c == '.' || c == '*' || c == '>' || static_cast<unsigned char>(c) <= ' ' ||
                  c == '\x7f';
         });
}

bool becomes_reserved(std::string_view rule, std::string_view filled) {
  if (names_local_inboxes(filled) && !names_local_inboxes(rule)) return true;
  const std::string_view given = rule.substr(0, rule.find(kTemplateOpen));
  if (given.size() == rule.size() || given.find_first_of(". \t") != given.npos) return false;
  const std::string_view token = filled.substr(0, filled.find_first_of(". \t"));
  if (token == "*" || token == ">") return true;  // a tag of a JWT may be a wildcard
  if (token.starts_with('$')) return given.size() <= 1;
  // Clients also have inboxes such as "_INBOX_ann". The other two carry replies between accounts and servers.
  return (proto::is_inbox(token) && !proto::is_inbox(given)) || token == "_R_" || token == "_GR_";
}

// Slash and '%' are escape characters in tokens, so they would let one name imitate another.
std::optional<std::vector<std::string>> ClientNames::values(std::string_view call,
                                                            bool in_deny) const {
  if (call != "name()" && call != "client_id()") return std::nullopt;
  const std::string_view name = call == "name()" ? user : client_id;
  std::vector<std::string> unfit(in_deny ? 1 : 0, std::string(kAnyValue));
  if (!proto::mqtt::is_valid_topic(name) || name.front() == '$' ||
      name.find_first_of("/%\t\n\f\r") != name.npos)
    return unfit;
  std::string token = proto::mqtt::subject_of_topic(name);
  if (!fits_token(token)) return unfit;
  std::vector<std::string> found;
  // A NATS client may write the dots of a name as they are.
  if (in_deny && token != name && proto::is_valid_literal(name)) found.emplace_back(name);
  found.push_back(std::move(token));
  return found;
}

void WideRules::add(std::string_view rule, std::span<const std::string> filled,
                    std::string_view user_template) {
  const bool is_wide = is_wide_template(rule);
  const bool has_inbox = is_wide && covers_own_inbox(rule, user_template);
  for (const std::string& each : filled) {
    (is_wide ? wide_ : others_).push_back(each);
    if (has_inbox) others_.push_back("_INBOX" + std::string(without_queue(each).substr(1)));
  }
}

void WideRules::deny_reserved(std::vector<std::string>& deny) const {
  for (const std::string_view rule : wide_)
    for (const std::string_view token : proto::kReservedTokens) {
      std::string matched = std::string(token).append(rule.substr(1));
      const auto covers = [&matched](std::string_view other) {
        return proto::is_subset(without_queue(matched), other);
      };
      if (std::ranges::none_of(others_, covers)) deny.push_back(std::move(matched));
    }
}

std::vector<std::string> WideRules::without_reserved() const {
  std::vector<std::string> rules = others_;
  for (const std::string_view rule : wide_)
    rules.push_back(std::string(proto::kAnyUnreserved).append(rule.substr(1)));
  return rules;
}

Result<Permissions> expand_templates(const Permissions& templates, const TemplateCall& values,
                                     std::string_view user_template) {
  Permissions out = templates;
  for (SubjectPermissions* const side : {&out.publish, &out.subscribe}) {
    const bool has_allow = !side->allow.empty();
    WideRules allowed;
    for (std::vector<std::string>* const list : {&side->allow, &side->deny})
      for (const std::string& rule : std::exchange(*list, {})) {
        auto rules = expand_rule(rule, list == &side->deny, values);
        if (!rules.ok()) return rules.take_error();
        if (list == &side->allow) allowed.add(rule, rules.value(), user_template);
        list->insert(list->end(), rules.value().begin(), rules.value().end());
      }
    allowed.deny_reserved(side->deny);
    // An empty list would allow everything.
    if (has_allow && side->allow.empty()) side->deny.emplace_back(">");
  }
  WideRules replies;
  for (const std::string& rule : templates.reply) {
    auto rules = expand_rule(rule, false, values);
    if (!rules.ok()) return rules.take_error();
    replies.add(rule, rules.value(), user_template);
  }
  out.reply = replies.without_reserved();
  if (!templates.reply.empty() && out.reply.empty()) out.reply.emplace_back(kNoReply);
  return out;
}

Permissions expand_names(const Permissions& templates, const ClientNames& names) {
  const auto values = [&names](std::string_view call, bool in_deny) {
    return names.values(call, in_deny).value_or(std::vector{as_text(call)});
  };
  Result<Permissions> expanded = expand_templates(templates, values);
  if (expanded.ok()) return std::move(expanded).value();
  Permissions nothing;
  nothing.publish.deny = nothing.subscribe.deny = {">"};
  return nothing;
}

}  // namespace pipit
