// Templates in permissions: "home.{{name()}}.>" becomes "home.lamp.>" for the user lamp. Pure.
//
// A client may choose the value, so it never expands to more than part of one token. A missing
// value restricts the client: the rule is omitted from `allow`, and in `deny` it covers everything
// from the template's token on. A rule allows nothing if its values would make it match the
// server's own subjects or inboxes.
#pragma once
#include <cstddef>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/options.h"
#include "pipit/result.h"

namespace pipit {

// Text in front of a template, and the call between its braces. The last part has no call.
struct TemplatePart {
  std::string_view text, call;
};
// Appends the parts of `text`. Returns an error text, or an empty string. Unparsable input becomes
// literal text of the last part.
std::string split_template(std::string_view text, std::vector<TemplatePart>& parts);

// True if the value fits into one subject token and is not a wildcard.
bool fits_token(std::string_view value);

// True if expanding `rule` to `filled` made its first token a server prefix ("$JS") or an inbox, or made it
// name proto::kLocalInboxes.
bool becomes_reserved(std::string_view rule, std::string_view filled);

// The filled rules of one `allow` or `reply` list. A wide rule is a template that begins with a wildcard: "*.{{name()}}.>" would
// give the user API all of "$JS.API.>". So it matches no reserved subject, except the user's own inbox.
class WideRules {
 public:
  // `filled`: the expansions of `rule`. `user_template`: the template of the user's name, or empty.
  void add(std::string_view rule, std::span<const std::string> filled,
           std::string_view user_template = {});
  // Appends the reserved subjects that wide rules match, unless another rule allows all of them.
  void deny_reserved(std::vector<std::string>& deny) const;
  // All rules for a list that cannot deny: see proto::kAnyUnreserved.
  std::vector<std::string> without_reserved() const;

 private:
  std::vector<std::string> wide_, others_;
};

// The values of {{name()}} and {{client_id()}}.
struct ClientNames {
  std::string_view user;
  std::string_view client_id;  // of MQTT; other clients have none

  // Returns nullopt for other calls. Otherwise returns the name escaped as MQTT does, or no value if it is empty, begins with
  // '$', or has a wildcard, slash, '%' or control character. In `deny` such a name becomes ">", which matches everything.
  std::optional<std::vector<std::string>> values(std::string_view call, bool in_deny = false) const;
};

// The maximum number of subjects that one rule may expand to.
inline constexpr size_t kMaxTemplateSubjects = 1000;

// The values of a call. Each gives a rule of its own, so without a value there is no rule.
using TemplateCall =
    std::function<Result<std::vector<std::string>>(std::string_view call, bool in_deny)>;
// If nothing is left of an `allow` or `reply` list, nothing is allowed. Errors: those of `values`, and Errc::invalid_argument for too
// many subjects. `user_template`: see WideRules.
Result<Permissions> expand_templates(const Permissions& templates, const TemplateCall& values,
                                     std::string_view user_template = {});
// For a configured user. Other templates remain text, as on nats-server. After an error nothing is allowed.
Permissions expand_names(const Permissions& templates, const ClientNames& names);

}  // namespace pipit
