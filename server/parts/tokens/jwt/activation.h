// Activation tokens, with which an account lets another account import a private export.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "server/parts/tokens/jwt/account_claims.h"

namespace pipit::jwt {

// Errc::invalid_argument: `token` can never let `importer` import `subject` of `exporter`, whatever the exporter's JWT says.
Result<Claims> decode_activation(std::string_view token, std::string_view exporter,
                                 std::string_view importer, std::string_view subject, bool stream);

// The earliest future expiry among the activation tokens of the account's imports; 0: none expires.
int64_t next_expiry(const AccountClaims& account, int64_t now);

// Returns an error text if the export needs a token, and `token` is missing, expired, revoked, or
// for another account or subject. Empty: activation does not prevent the import.
std::string import_fault(const AccountClaims& source, const AccountClaims& importer,
                         std::string_view subject, std::string_view token, bool stream,
                         int64_t now);

}  // namespace pipit::jwt
