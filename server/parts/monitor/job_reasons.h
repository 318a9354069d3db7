// Health warnings about the failed and held jobs of a consumer. Any thread.
#pragma once
#include <cstdint>
#include <vector>

#include "server/parts/monitor/health_reasons.h"

namespace pipit {

// Appends to `reasons`. `now_ns`: Unix time.
void judge_jobs(const ConsumerSample& consumer, int64_t now_ns, std::vector<HealthReason>& reasons);

}  // namespace pipit
