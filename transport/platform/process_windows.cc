#include "transport/platform/process.h"
#include "transport/platform/windows_system.h"

namespace pipit::net {
namespace {

const UINT error_mode_at_load = GetErrorMode();

}  // namespace

void protect_host_program() {
  [[maybe_unused]] static const bool is_done = [] {
    if ((error_mode_at_load & SEM_NOGPFAULTERRORBOX) == 0)
      SetErrorMode(GetErrorMode() & ~UINT{SEM_NOGPFAULTERRORBOX});
    HMODULE own = nullptr;
    GetModuleHandleExW(GET_MODULE_HANDLE_EX_FLAG_FROM_ADDRESS | GET_MODULE_HANDLE_EX_FLAG_PIN,
                       reinterpret_cast<const wchar_t*>(&error_mode_at_load), &own);
    return true;
  }();
}

// Sockets and the files of the store are handles here.
void reserve_standard_descriptors() {}
int check_descriptors_for_loop() { return 0; }

std::optional<std::string> environment_variable(const std::string& name) {
  constexpr DWORD kLongest = 32'768;
  const std::wstring wide_name = wide(name);
  std::wstring value(kLongest, L'\0');
  SetLastError(0);
  const DWORD size = GetEnvironmentVariableW(wide_name.c_str(), value.data(), kLongest);
  if (size >= kLongest || (size == 0 && GetLastError() != 0)) return std::nullopt;
  return utf8({value.data(), size});
}

bool can_trust_proc() { return false; }

// Windows has no such limit, and its handles cannot be counted by number.
uint64_t open_files_limit() { return 0; }
size_t count_open_descriptors(int, size_t) { return 0; }

}  // namespace pipit::net
