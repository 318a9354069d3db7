// The advisories for the start and the end of a backup or restore. Their JSON matches nats-server
// 2.15, including the field order. Pure, except for generating ids.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "jetstream/config/settings.h"
#include "jetstream/formats/advisory.h"
#include "jetstream/transfer/archived_state.h"

namespace pipit::js {

Advisory snapshot_began(const Settings& settings, int64_t now_ns, const std::string& stream,
                        const ArchivedState& state);
// `error` is empty on success.
Advisory snapshot_ended(const Settings& settings, int64_t start_ns, int64_t now_ns,
                        const std::string& stream, std::string_view error);
Advisory restore_began(const Settings& settings, int64_t now_ns, const std::string& stream);
// `bytes` is the amount received.
Advisory restore_ended(const Settings& settings, int64_t start_ns, int64_t now_ns,
                       const std::string& stream, uint64_t bytes);

}  // namespace pipit::js
