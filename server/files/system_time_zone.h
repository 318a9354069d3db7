// The time zones of the system, by the names that headers and JWTs give them.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "protocol/time_zone.h"

namespace pipit {

// Loads the tzdata zone `name`, or returns nullopt if it does not exist. "UTC" needs no file.
// "Local" comes from TZ, or from /etc/localtime if TZ is unset, and falls back to UTC. Each call
// reads files. Thread-safe.
std::optional<proto::TimeZone> system_time_zone(std::string_view name);

// The zone "Local" of a process whose variable TZ is `variable` (null: it is not set) on a system that has
// the file `localtime`.
proto::TimeZone local_time_zone(const char* variable, const std::string& localtime);

}  // namespace pipit
