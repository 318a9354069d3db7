// Templates in the settings of an OpenID provider: "chat.{{claim(sub)}}.>" becomes what the claims of a
// token say.
//
// Whoever may choose a claim of his token, his name perhaps, shall gain nothing by it. In a subject a claim
// stands for a part of one token, and a value with a dot, a wildcard, a blank or nothing in it makes the login fail. A claim with
// a list of values gives a subject for each, so an empty list gives none. In `allow`, values of a list that cannot be part of a
// subject are left out.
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

// Empty, or what is wrong with it. Permissions may also have the templates of ClientNames.
std::string fault_of_template(std::string_view text, bool in_permissions = false);

// A name: each claim stands for one text. Errc::invalid_argument: a claim is missing or is a list.
Result<std::string> expand_name(std::string_view text, const TokenClaims& claims);

// What `templates` are for this token. A subject whose claim is missing is left out of what is allowed; if
// nothing is left, nothing is allowed. Errc::invalid_argument: a claim cannot stand in a subject, or is
// missing in what is denied. `left_out` gets a log line for each claim of which a value was left out. `user_template`: see WideRules.
Result<Permissions> expand_permissions(const Permissions& templates, const TokenClaims& claims,
                                       std::vector<std::string>& left_out,
                                       const ClientNames& names = {},
                                       std::string_view user_template = {});

// An error text for each rule in `templates` that allows nothing because its claim is missing or has the wrong type.
std::vector<std::string> unusable_claims(const Permissions& templates, const TokenClaims& claims);

}  // namespace pipit::openid
