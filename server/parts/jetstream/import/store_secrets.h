// Reads the encryption key of a nats-server's store from sources that other users cannot see.
#pragma once
#include <string>
#include <vector>

#include "pipit/result.h"

namespace pipit {

inline constexpr const char* kSecretVariable = "PIPIT_IMPORT_KEY";  // an environment variable

// Returns the key from the environment, and the current and previous keys from `nats_config` unless
// that path is empty. Errc::invalid_config: the file cannot be read.
Result<std::vector<std::string>> store_secrets(const std::string& nats_config);

}  // namespace pipit
