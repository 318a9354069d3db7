#include "server/tokens/openid/claim_template.h"

#include <algorithm>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/quote.h"

namespace pipit::openid {
namespace {

constexpr std::string_view kOpen = "{{", kClose = "}}", kClaim = "claim(";
constexpr std::string_view kReplacement = "\xEF\xBF\xBD";  // of what was no UTF-8: of anything

Error refused(std::string why) {
  return {Errc::invalid_argument, 0, "openid::expand", std::move(why)};
}

// Text in front of a claim, and the name of the claim, which is empty behind the last one.
struct Part {
  std::string_view text, claim;
};

// Nothing, or what is wrong.
std::string split(std::string_view text, std::vector<Part>& parts) {
  while (true) {
    const size_t open = text.find(kOpen);
    if (open == std::string_view::npos) break;
    const size_t close = text.find(kClose, open);
    if (close == std::string_view::npos) return "}} is missing in " + proto::quoted(text);
    const std::string_view inside =
        proto::trimmed(text.substr(open + kOpen.size(), close - open - kOpen.size()));
    if (!inside.starts_with(kClaim) || !inside.ends_with(')') || inside.size() <= kClaim.size() + 1)
      return proto::quoted(inside) + " is not known between {{ and }}: claim(NAME) is due";
    parts.push_back(
        {text.substr(0, open), inside.substr(kClaim.size(), inside.size() - kClaim.size() - 1)});
    text.remove_prefix(close + kClose.size());
  }
  parts.push_back({text, {}});
  return {};
}

bool fits_subject(std::string_view value) {
  return !value.empty() && value.find(kReplacement) == std::string_view::npos &&
         std::ranges::none_of(value, [](char c) {
           return c == '.' || c == '*' || c == '>' || static_cast<unsigned char>(c) <= ' ' ||
                  c == '\x7f';
         });
}

// A subject for each combination of values; none, if a claim is missing. `left_out` null: each
// value counts.
Result<std::vector<std::string>> subjects_of(std::string_view text, const TokenClaims& claims,
                                             std::vector<std::string>* left_out) {
  std::vector<Part> parts;
  split(text, parts);
  std::vector<std::string> subjects = {{}};
  for (const Part& part : parts) {
    for (std::string& subject : subjects) subject += part.text;
    if (part.claim.empty()) continue;
    auto [values, is_list] = claims.find(part.claim);
    if (is_list && left_out != nullptr &&
        std::erase_if(values, [](const std::string& value) { return !fits_subject(value); }) > 0)
      left_out->push_back("a value of its claim " + proto::quoted(part.claim) +
                          " cannot stand in a subject, and is left out");
    std::vector<std::string> longer;
    if (subjects.size() * values.size() > kMaxSubjects)
      return refused("its claims make too many subjects");
    for (const std::string& value : values) {
      if (!fits_subject(value))
        return refused("its claim " + proto::quoted(part.claim) + " cannot stand in a subject");
      for (const std::string& subject : subjects) longer.push_back(subject + value);
    }
    subjects = std::move(longer);
  }
  return subjects;
}

Result<SubjectPermissions> expand(const SubjectPermissions& templates, const TokenClaims& claims,
                                  std::vector<std::string>& left_out) {
  SubjectPermissions out;
  for (const std::string& text : templates.allow) {
    auto subjects = subjects_of(text, claims, &left_out);
    if (!subjects.ok()) return subjects.take_error();
    out.allow.insert(out.allow.end(), subjects.value().begin(), subjects.value().end());
  }
  for (const std::string& text : templates.deny) {
    auto subjects = subjects_of(text, claims, nullptr);
    if (!subjects.ok()) return subjects.take_error();
    if (subjects.value().empty()) return refused("a claim is missing that says what is denied");
    out.deny.insert(out.deny.end(), subjects.value().begin(), subjects.value().end());
  }
  if (out.allow.size() + out.deny.size() > kMaxSubjects)
    return refused("its claims make too many subjects");
  // An empty list would allow everything.
  if (out.allow.empty() && !templates.allow.empty()) out.deny.emplace_back(">");
  return out;
}

}  // namespace

std::string fault_of_template(std::string_view text) {
  std::vector<Part> parts;
  return split(text, parts);
}

Result<std::string> expand_name(std::string_view text, const TokenClaims& claims) {
  std::vector<Part> parts;
  split(text, parts);
  std::string name;
  for (const Part& part : parts) {
    name += part.text;
    if (part.claim.empty()) continue;
    const std::vector<std::string> values = claims.values(part.claim);
    if (values.size() != 1 || values[0].empty())
      return refused("its claim " + proto::quoted(part.claim) + " is no name");
    name += values[0];
  }
  return name;
}

Result<Permissions> expand_permissions(const Permissions& templates, const TokenClaims& claims,
                                       std::vector<std::string>& left_out) {
  Permissions out = templates;
  auto publish = expand(templates.publish, claims, left_out);
  if (!publish.ok()) return publish.take_error();
  auto subscribe = expand(templates.subscribe, claims, left_out);
  if (!subscribe.ok()) return subscribe.take_error();
  out.publish = std::move(publish).value();
  out.subscribe = std::move(subscribe).value();
  return out;
}

}  // namespace pipit::openid
