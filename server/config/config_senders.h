// Checks what identities and the `reply` lists of permissions rely on.
#pragma once
#include "server/config/config_origins.h"

namespace pipit {

// No two users may have the same identity (user_identity.h), and each `reply` list has valid subjects.
void validate_senders(const Options& options, ConfigFaults& faults);

}  // namespace pipit
