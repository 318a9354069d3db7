// The level of the JetStream API that Pipit offers.
#pragma once

namespace pipit::js {

// The highest API level whose stream features are all implemented. Clients use it to detect
// features, and requests that require a higher level are rejected.
inline constexpr int kApiLevel = 5;

}  // namespace pipit::js
