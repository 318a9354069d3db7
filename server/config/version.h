// Versions of NATS servers, such as "2.10.4" or "v2.11.0-RC.1".
#pragma once
#include <array>
#include <optional>
#include <string_view>

namespace pipit {

// Returns the major, minor and patch numbers, or nullopt if `text` is not a version.
std::optional<std::array<int, 3>> parse_version(std::string_view text);

}  // namespace pipit
