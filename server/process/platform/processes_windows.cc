// Finds processes by the name of their program or their service.
#include <windows.h>
// The next header needs the types of windows.h.
#include <tlhelp32.h>

#include "protocol/ascii.h"
#include "server/process/platform/signals.h"
#include "server/process/platform/windows_control.h"
#include "transport/platform/process.h"
#include "transport/platform/windows_system.h"

namespace pipit {

std::vector<ListedProcess> all_processes() {
  std::vector<ListedProcess> all;
  const HANDLE snapshot = CreateToolhelp32Snapshot(TH32CS_SNAPPROCESS, 0);
  if (snapshot == INVALID_HANDLE_VALUE) return all;
  PROCESSENTRY32W entry{};
  entry.dwSize = sizeof entry;
  for (BOOL more = Process32FirstW(snapshot, &entry); more; more = Process32NextW(snapshot, &entry))
    all.push_back({static_cast<int>(entry.th32ProcessID),
                   static_cast<int>(entry.th32ParentProcessID),
                   proto::lowered(net::utf8(entry.szExeFile))});
  CloseHandle(snapshot);
  return all;
}

std::vector<int> processes_named(const std::string& program) {
  const std::string file = proto::lowered(program) + ".exe";
  std::vector<int> found;
  for (const ListedProcess& one : all_processes())
    if (one.pid != net::process_id() && one.program == file) found.push_back(one.pid);
  return found;
}

int process_of_service(const std::string& name) {
  const SC_HANDLE manager = OpenSCManagerW(nullptr, nullptr, SC_MANAGER_CONNECT);
  if (manager == nullptr) return 0;
  SERVICE_STATUS_PROCESS status{};
  if (const SC_HANDLE service =
          OpenServiceW(manager, net::wide(name).c_str(), SERVICE_QUERY_STATUS)) {
    DWORD size = 0;
    QueryServiceStatusEx(service, SC_STATUS_PROCESS_INFO, reinterpret_cast<BYTE*>(&status),
                         sizeof status, &size);
    CloseServiceHandle(service);
  }
  CloseServiceHandle(manager);
  return status.dwCurrentState == SERVICE_STOPPED ? 0 : static_cast<int>(status.dwProcessId);
}

}  // namespace pipit
