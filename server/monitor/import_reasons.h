// The reasons of health that concern what the import of an earlier release has left of nats-server's mirrors and sources.
// Any thread.
#pragma once
#include <vector>

#include "server/monitor/health_reasons.h"

namespace pipit {

// Appends to `reasons`.
void judge_imported_copies(const Broker& broker, std::vector<HealthReason>& reasons);

}  // namespace pipit
