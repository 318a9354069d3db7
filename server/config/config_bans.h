// The options for bans: which identities are valid, and where bans are stored.
#pragma once
#include <string>
#include <string_view>

#include "pipit/options.h"
#include "server/config/config.h"

namespace pipit {

// Empty: there is no place for bans.
std::string bans_file_of(const Options& options);
// Why no client of `account` can have this identity; empty: one can.
std::string fault_of_identity(const Options& options, std::string_view account,
                              std::string_view identity);
void validate_moderators(const Options& options, ConfigFaults& faults);

}  // namespace pipit
