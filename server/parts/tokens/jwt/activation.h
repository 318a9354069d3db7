// Activation tokens: by them an account lets another one import what it exports to chosen accounts only.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "server/parts/tokens/jwt/account_claims.h"

namespace pipit::jwt {

// Errc::invalid_argument: `token` can never let `importer` import `subject` of `exporter`, whatever the exporter's JWT says.
Result<Claims> decode_activation(std::string_view token, std::string_view exporter,
                                 std::string_view importer, std::string_view subject, bool stream);

// When the first of the tokens by which `account` imports expires, of those that have not yet; 0: none does.
int64_t next_expiry(const AccountClaims& account, int64_t now);

// Empty: `importer` may import `subject` of `source`, as far as activations go. Else why not: the export asks
// for a token, and `token` is none, of somebody else, for other subjects, expired or revoked.
std::string import_fault(const AccountClaims& source, const AccountClaims& importer,
                         std::string_view subject, std::string_view token, bool stream,
                         int64_t now);

}  // namespace pipit::jwt
