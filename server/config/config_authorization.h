// Reads users, passwords and permissions from a configuration.
#pragma once
#include <functional>
#include <string>

#include "server/config/config_origins.h"

namespace pipit {

// Reads the block `v` into `out`, which is part of the options of `origins`.
void read_authorization(const ConfigValue& v, Authorization& out, ConfigOrigins& origins,
                        ConfigFaults& faults);
void read_websocket_authorization(const ConfigValue& v, Authorization& out, ConfigOrigins& origins,
                                  ConfigFaults& faults);
// Reads `users` and `default_permissions` in the block of `account`; null: not there. Made once for all
// accounts.
using AccountUsersReader = std::function<void(const ConfigValue* users, const ConfigValue* defaults,
                                              AccountOptions& account)>;
AccountUsersReader account_users_reader(ConfigOrigins& origins, ConfigFaults& faults);
// Reads the `permissions` of a user or of another login method. `with_claims`: they may contain {{claim(NAME)}}.
void read_permissions(const ConfigValue& v, Permissions& out, bool with_claims,
                      ConfigOrigins& origins, ConfigFaults& faults);
// Returns an error if a `deny` rule has a template that would stay literal text, and otherwise an empty string.
std::string fault_of_deny_templates(const Permissions& permissions, bool with_claims);
// Reserves space for every user in the file, so that field addresses stay stable during parsing. Also reads the
// top-level no_auth_user, which may follow its user.
void prepare_users(const ConfigValue& root, Options& options);
// If there is no user or other login for clients, `users: []` in an account other than the system account admits nobody.
void close_for_empty_accounts(const ConfigValue& root, ConfigOrigins& origins,
                              ConfigFaults& faults);
// If only the system account has users and no other authentication is configured, lets other
// clients use the global account without a login.
void open_global_account(const ConfigValue& root, Options& options);
// Checks combinations of fields, and values that only a program can set.
void validate_authorization(const Options& options, ConfigFaults& faults);

}  // namespace pipit
