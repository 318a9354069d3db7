// The advice that the log and the client's errors give when an in-process client is closed as a slow consumer.
#pragma once

namespace pipit {

inline constexpr const char* kSlowClientRemedy =
    "to stay connected, read with subscribe_sync() on another thread, or set no "
    "`disconnect` rule and a sufficient memory_limit";

}  // namespace pipit
