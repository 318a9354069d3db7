// The digest of a configuration, with which operators check which version a server has loaded.
#pragma once
#include <string>

#include "server/config/config_value.h"

namespace pipit {

// Returns "sha256:...", as nats-server prints it. Equal settings give the same digest regardless of
// formatting.
std::string digest_of(const ConfigValue& root);

}  // namespace pipit
