// Validity periods of operators' JWTs. An operator that is not valid admits no new client and changes no account; connected
// clients stay. A reload can renew its JWT. Any thread.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "pipit/options.h"
#include "pipit/result.h"
#include "server/accounts/tokens/operator_claims.h"

namespace pipit::jwt {

// Skips invalid JWTs, which validate_operators() reports.
std::vector<OperatorClaims> decode_operators(const OperatorOptions& options);
// True if `key` may sign accounts for this operator.
bool signs_for(const OperatorClaims& claims, const std::string& key);
// Empty, or why the operator is not valid at `now`, in Unix seconds. The words are those of nats-server's /healthz.
std::string validity_fault(const OperatorClaims& claims, int64_t now);
// Unix seconds in RFC 3339.
std::string date_of(int64_t seconds);

// Errc::invalid_config: an operator is not valid now. Those in `running` are exempt, so that other options can be reloaded.
Result<void> check_operators_valid(const Options& options,
                                   const std::vector<std::string>& running = {});
// For as many operators in `fresh` as in `running`. Errc::invalid_argument: it trusts other keys, which needs a restart.
Result<void> check_operators_reload(const Options& running, const Options& fresh);

}  // namespace pipit::jwt
