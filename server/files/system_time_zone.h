// The time zones of the system, by the names that headers and JWTs give them.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "protocol/time_zone.h"

namespace pipit {

// The zone called `name`, as the package tzdata has it. "UTC" needs no file. "Local" is the zone of this
// process: what the environment variable TZ says, without it /etc/localtime, and UTC where neither names a
// zone. Reads files each time. Nothing: there is no such zone. Any thread.
std::optional<proto::TimeZone> system_time_zone(std::string_view name);

// The zone "Local" of a process whose variable TZ is `variable` (null: it is not set) on a system that has
// the file `localtime`.
proto::TimeZone local_time_zone(const char* variable, const std::string& localtime);

}  // namespace pipit
