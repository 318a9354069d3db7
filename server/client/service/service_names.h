// The names and versions that the NATS service API allows. Pure; any thread.
#pragma once
#include <string_view>

namespace pipit {

// The name of a service or an endpoint: not empty, and only letters, digits, '-' and '_'.
bool is_service_name(std::string_view name);
// A version by Semantic Versioning 2.0.0, such as "1.2.3" or "1.2.3-rc.1+build.5".
bool is_semantic_version(std::string_view version);

}  // namespace pipit
