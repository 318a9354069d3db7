// The advice that the log and the client's errors give when an in-process client is closed as a slow consumer.
#pragma once

namespace pipit {

inline constexpr const char* kSlowClientRemedy =
    "to stay connected, read with subscribe_sync() on another thread, or set "
    "ClientOptions::on_error and no `disconnect` rule, which drops the excess messages";

}  // namespace pipit
