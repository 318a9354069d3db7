// Writes the mappings, exports and imports of an account for /accountz.
#pragma once
#include "protocol/json_writer.h"
#include "server/accounts/account.h"

namespace pipit {

// Appends members to the open JSON object. [reader of the epoch]
void write_borders(proto::JsonWriter& json, const Accounts& accounts, const Account& account);

}  // namespace pipit
