// Tells the service manager how the process is doing (systemd's Type=notify).
#pragma once
#include <string_view>

namespace pipit {

// Sends `state`, such as "READY=1", to the socket that NOTIFY_SOCKET names. Without that variable, or where
// nobody listens, it does nothing.
void notify_service(std::string_view state);

}  // namespace pipit
