// The identity of a stream: eight characters that tell a stream from one of the same name which was
// made anew. Copies of its messages name it, and who copies from it may ask for it. Pure; any thread.
#pragma once
#include <cstdint>
#include <string>

namespace pipit::js {

inline constexpr const char* kStreamIdentity = "Nats-Stream-Identity";

// `life_ns`: as in StreamSetup.
std::string stream_identity(int64_t life_ns);

}  // namespace pipit::js
