// The broker as a service of Windows. It takes the same control codes as nats-server.
#include <windows.h>

#include <algorithm>
#include <cstdlib>

#include "server/process/platform/service_notify.h"
#include "server/process/platform/windows_control.h"
#include "transport/platform/process.h"

namespace pipit {
namespace {

constexpr DWORD kReopenLogControl = 128, kLameDuckControl = 129;
// How long the manager should expect a start or a stop to take. The recovery of a large store can take minutes.
constexpr DWORD kWaitHintMs = 300'000;

// These are global, because the service manager's callbacks take no context argument.
const std::function<int()>* service_program = nullptr;
SERVICE_STATUS_HANDLE service_handle = nullptr;
int service_exit_status = EXIT_FAILURE;

void report_state(DWORD state, int exit_status = 0) {
  SERVICE_STATUS status{};
  status.dwServiceType = SERVICE_WIN32_OWN_PROCESS;
  status.dwCurrentState = state;
  if (state == SERVICE_RUNNING)
    status.dwControlsAccepted =
        SERVICE_ACCEPT_STOP | SERVICE_ACCEPT_SHUTDOWN | SERVICE_ACCEPT_PARAMCHANGE;
  else if (state != SERVICE_STOPPED)
    status.dwWaitHint = kWaitHintMs;
  status.dwWin32ExitCode = exit_status == 0 ? NO_ERROR : ERROR_SERVICE_SPECIFIC_ERROR;
  status.dwServiceSpecificExitCode = static_cast<DWORD>(exit_status);
  SetServiceStatus(service_handle, &status);
}

DWORD WINAPI on_service_control(DWORD control, DWORD, void*, void*) {
  switch (control) {
    case SERVICE_CONTROL_STOP:
    case SERVICE_CONTROL_SHUTDOWN:
      report_state(SERVICE_STOP_PENDING);
      post_signal({Signal::interrupt, {}});
      return NO_ERROR;
    case SERVICE_CONTROL_PARAMCHANGE:
      post_signal({Signal::reload, {}});
      return NO_ERROR;
    case kReopenLogControl:
      post_signal({Signal::reopen_log, {}});
      return NO_ERROR;
    case kLameDuckControl:
      post_signal({Signal::lame_duck, {}});
      return NO_ERROR;
    case SERVICE_CONTROL_INTERROGATE:
      return NO_ERROR;
    default:
      return ERROR_CALL_NOT_IMPLEMENTED;
  }
}

// The name of a service that has its process to itself is not checked, so it may be installed under any.
void WINAPI service_main(DWORD, wchar_t** arguments) {
  service_handle = RegisterServiceCtrlHandlerExW(arguments[0], on_service_control, nullptr);
  if (service_handle == nullptr) std::_Exit(EXIT_FAILURE);
  report_state(SERVICE_START_PENDING);
  service_exit_status = (*service_program)();
  report_state(SERVICE_STOPPED, service_exit_status);
}

bool is_child_of_service_manager() {
  const std::vector<ListedProcess> all = all_processes();
  const auto own = std::ranges::find(all, net::process_id(), &ListedProcess::pid);
  if (own == all.end()) return false;
  const auto parent = std::ranges::find(all, own->parent, &ListedProcess::pid);
  return parent != all.end() && parent->program == "services.exe";
}

}  // namespace

bool is_service() { return service_handle != nullptr; }

int run_for_service_manager(const std::function<int()>& program) {
  if (!is_child_of_service_manager()) return program();
  service_program = &program;
  wchar_t any_name[] = L"";
  const SERVICE_TABLE_ENTRYW services[] = {{any_name, service_main}, {}};
  return StartServiceCtrlDispatcherW(services) ? service_exit_status : program();
}

void notify_service(ProcessState state) {
  if (is_service())
    report_state(state == ProcessState::ready ? SERVICE_RUNNING : SERVICE_STOP_PENDING);
}

}  // namespace pipit
