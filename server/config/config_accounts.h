// Reads `accounts` of a configuration, and the settings of the global one.
#pragma once
#include <string_view>

#include "server/config/config_origins.h"

namespace pipit {

// Reserves space for every account in `root`, so that field addresses stay stable during parsing.
void reserve_accounts(const ConfigValue& root, Options& options);
// Frees each account's part of `v` after reading it, because there may be 10,000 and the options
// grow meanwhile.
void read_accounts(ConfigValue& v, ConfigOrigins& origins, ConfigFaults& faults);
// The keys of an account that apply to the global one at the top of a file.
inline constexpr std::string_view kGlobalAccountKeys[] = {"mappings", "maps", "history", "presence",
                                                          "moderators"};
void read_global_account_key(std::string_view key, const ConfigValue& v, ConfigOrigins& origins,
                             ConfigFaults& faults);
// Checks the exports and imports of all accounts against each other.
void validate_accounts(const Options& options, ConfigFaults& faults);

}  // namespace pipit
