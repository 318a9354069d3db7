// Reads users, passwords and permissions from a configuration.
#pragma once
#include <functional>
#include <string>

#include "server/config/config_origins.h"

namespace pipit {

// The block `v` -> `out`, which lies in the options of `origins`.
void read_authorization(const ConfigValue& v, Authorization& out, ConfigOrigins& origins,
                        ConfigFaults& faults);
void read_websocket_authorization(const ConfigValue& v, Authorization& out, ConfigOrigins& origins,
                                  ConfigFaults& faults);
// Reads `users` and `default_permissions` in the block of `account`; null: not there. Made once for all
// accounts.
using AccountUsersReader = std::function<void(const ConfigValue* users, const ConfigValue* defaults,
                                              AccountOptions& account)>;
AccountUsersReader account_users_reader(ConfigOrigins& origins, ConfigFaults& faults);
// `permissions` of a user, or of those that another way to log in lets in.
void read_permissions(const ConfigValue& v, Permissions& out, ConfigOrigins& origins,
                      ConfigFaults& faults);
// Makes room for every user of the file: fields of a list stay where they are while it is read.
void reserve_users(const ConfigValue& root, Options& options);
// Where only the system account has users and nothing else is said of logins, everybody else is a user
// of the global account without one.
void open_global_account(const ConfigValue& root, Options& options);
// Checks combinations of fields, and values that only a program can set.
void validate_authorization(const Options& options, ConfigFaults& faults);

}  // namespace pipit
