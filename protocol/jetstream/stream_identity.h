// A stream's identity: eight characters that distinguish it from a recreated stream of the same
// name. Copied messages carry it, and mirrors and sources may request it. Pure; any thread.
#pragma once
#include <cstdint>
#include <string>

namespace pipit::js {

inline constexpr const char* kStreamIdentity = "Nats-Stream-Identity";

// `life_ns`: as in StreamSetup.
std::string stream_identity(int64_t life_ns);

}  // namespace pipit::js
