// Formats the log lines of health warnings. Each line has the warning's kind, under which docs/METRICS.md lists it. Any thread.
#pragma once
#include <string>
#include <string_view>

#include "server/parts/monitor/health_reasons.h"

namespace pipit {

// The account that a warning is about. Empty for disk warnings: they only point to the largest stream, which may change.
std::string_view account_concerned(const HealthReason& reason);

// The line for a new warning, with its details and remedy.
std::string health_start_line(const HealthReason& reason);
// The line for a warning that has cleared. It contains no measurements, so it also identifies an active warning.
std::string health_end_line(const HealthReason& reason);

}  // namespace pipit
