// Reads operator mode from a configuration: the trusted operators, and the resolver of accounts.
#pragma once
#include <string_view>

#include "server/config/config_origins.h"

namespace pipit {

// Reads the value of one of the top-level keys in kOperatorKeys.
void read_operator_key(std::string_view key, const ConfigValue& v, ConfigOrigins& origins,
                       ConfigFaults& faults);
inline constexpr std::string_view kOperatorKeys[] = {
    "operator",          "operators",        "roots",        "root",
    "root_operators",    "root_operator",    "resolver",     "account_resolver",
    "accounts_resolver", "resolver_preload", "trusted_keys", "resolver_pinned_accounts",
    "default_sentinel",  "trusted",          "resolver_tls"};
// Takes the system account and the resolver from the JWT of a single operator where the file does
// not. They get the position of the operator.
void complete_operators(ConfigOrigins& origins);

}  // namespace pipit
