// The parts that this build has. A program that calls one of these functions, or Server::create(), links all of them. Any thread.
#pragma once
#include "pipit/options.h"
#include "pipit/parts.h"
#include "pipit/result.h"
#include "server/config/config.h"

namespace pipit {

// Returns the parts, sorted by PartId.
PartList built_parts();
// Validates the options for a server with these parts.
void validate(const Options& options, ConfigFaults& faults);
// For valid options: check_configured_streams() with an empty store.
Result<void> check_declared_streams(const Options& options);
// For valid options that unreloadable() accepts: jwt::check_operators_reload().
Result<void> check_renewed_operators(const Options& running, const Options& fresh);

}  // namespace pipit
