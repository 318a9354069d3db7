// The level of the JetStream API that Pipit offers.
#pragma once

namespace pipit::js {

// The highest API level of which everything on streams is built. Clients ask by it what they may
// use; requests that need more are refused.
inline constexpr int kApiLevel = 5;

}  // namespace pipit::js
