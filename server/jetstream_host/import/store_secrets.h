// The secret by which a nats-server has encrypted its store, from where no other user of the machine sees it.
#pragma once
#include <string>
#include <vector>

#include "pipit/result.h"

namespace pipit {

inline constexpr const char* kSecretVariable = "PIPIT_IMPORT_KEY";  // of the environment

// Returns that of the environment, and those of `nats_config`, a configuration of that nats-server, which may have had
// another one before; empty: no file. Errc::invalid_config: it cannot be read.
Result<std::vector<std::string>> store_secrets(const std::string& nats_config);

}  // namespace pipit
