// Expands templates in an OpenID provider's settings, such as "chat.{{claim(sub)}}.>", with the
// claims of a token.
//
// A user who can choose a claim, such as its name, must not gain permissions by that. A claim
// therefore expands to part of one subject token, and the login fails if the value is empty or
// contains a dot, a wildcard or a space. A list gives one subject per value, so an empty list gives
// none. In `allow`, unusable values of a list are omitted.
//
// Only `sub` may have dots, which are written as "//". So `allow` leaves out a `sub` such as "a//b", which is the token of "a.b".
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "pipit/options.h"
#include "pipit/result.h"
#include "server/accounts/permission_template.h"
#include "server/parts/tokens/openid/token_claims.h"

namespace pipit::openid {

// Returns the error in the template, or an empty string. Permissions may also use the templates of
// ClientNames.
std::string fault_of_template(std::string_view text, bool in_permissions = false);

// Expands a user or account name. Errc::invalid_argument: a claim does not have exactly one value.
Result<std::string> expand_name(std::string_view text, const TokenClaims& claims);

// Expands `templates` for this token. An allowed subject whose claim is missing is omitted; if none
// remains, nothing is allowed. Errc::invalid_argument: a claim cannot be used in a subject, or a
// deny rule's claim is missing. `left_out` gets a log line for each claim with an omitted value.
// `user_template`: see WideRules.
Result<Permissions> expand_permissions(const Permissions& templates, const TokenClaims& claims,
                                       std::vector<std::string>& left_out,
                                       const ClientNames& names = {},
                                       std::string_view user_template = {});

// An error text for each rule in `templates` that allows nothing because its claim is missing or has the wrong type.
std::vector<std::string> unusable_claims(const Permissions& templates, const TokenClaims& claims);

}  // namespace pipit::openid
