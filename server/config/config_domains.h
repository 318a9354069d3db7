// Checks the names of JetStream domains: the server's own, and those of `default_js_domain`.
#pragma once
#include "server/config/config_origins.h"

namespace pipit {

void validate_domains(const Options& options, ConfigFaults& faults);

}  // namespace pipit
