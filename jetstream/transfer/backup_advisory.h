// Advisories about backups: one when it begins, one at the end. Bytes and order of members as
// nats-server 2.15. Pure, but for ids.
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
// `error`: empty if it went well.
Advisory snapshot_ended(const Settings& settings, int64_t start_ns, int64_t now_ns,
                        const std::string& stream, std::string_view error);
Advisory restore_began(const Settings& settings, int64_t now_ns, const std::string& stream);
// `bytes`: that have come.
Advisory restore_ended(const Settings& settings, int64_t start_ns, int64_t now_ns,
                       const std::string& stream, uint64_t bytes);

}  // namespace pipit::js
