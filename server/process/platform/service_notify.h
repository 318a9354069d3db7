// The process as a service: of systemd (Type=notify), or of Windows.
#pragma once
#include <cstdint>
#include <functional>

namespace pipit {

// Runs `program` and returns its exit status. In a service of Windows it runs on another thread, while the calling one takes
// the commands of the service control manager.
int run_for_service_manager(const std::function<int()>& program);

enum class ProcessState : uint8_t { ready, stopping };
// Does nothing if the process is no service. systemd names its socket in NOTIFY_SOCKET.
void notify_service(ProcessState state);

}  // namespace pipit
