// Logs on Windows. The event log stands in for the machine's syslog, and for the stderr of a service, which leads nowhere.
#include <fcntl.h>
#include <io.h>
#include <windows.h>

#include <cerrno>
#include <climits>

#include "server/process/platform/log_descriptor.h"
#include "server/process/platform/syslog.h"
#include "server/process/platform/windows_control.h"
#include "transport/platform/windows_system.h"

namespace pipit {
namespace {

constexpr int kEventLog = INT_MAX;  // in place of a descriptor
constexpr size_t kLongestEvent = 30'000;

// Without a file of message formats the Event Viewer puts a complaint before each text. That of EventCreate.exe shows the
// text as it is. Only administrators and the system may register it.
HANDLE open_event_source() {
  constexpr wchar_t kFormats[] = LR"(%SystemRoot%\System32\EventCreate.exe)";
  RegSetKeyValueW(HKEY_LOCAL_MACHINE,
                  LR"(SYSTEM\CurrentControlSet\Services\EventLog\Application\Pipit)",
                  L"EventMessageFile", REG_EXPAND_SZ, kFormats, sizeof kFormats);
  return RegisterEventSourceW(nullptr, L"Pipit");
}

// `line` begins with its severity, as in "<3>".
bool report_event(std::string_view line) {
  static const HANDLE source = open_event_source();
  const int severity = line[1] - '0';
  const WORD type = severity <= syslog_severity(LogLevel::error)     ? EVENTLOG_ERROR_TYPE
                    : severity == syslog_severity(LogLevel::warning) ? EVENTLOG_WARNING_TYPE
                                                                     : EVENTLOG_INFORMATION_TYPE;
  line.remove_suffix(1);
  const std::wstring text = net::wide(line.substr(3, kLongestEvent));
  const wchar_t* strings[] = {text.c_str()};
  return ReportEventW(source, type, 0, 1, nullptr, 1, 0, strings, nullptr) != 0;
}

}  // namespace

// Other programs may read, rename and delete the file meanwhile, so it can be rotated.
int open_log_file(const std::string& path, bool) {
  const HANDLE file = CreateFileW(
      net::wide(path).c_str(), FILE_APPEND_DATA | FILE_READ_ATTRIBUTES | SYNCHRONIZE,
      FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE, nullptr, OPEN_ALWAYS, 0, nullptr);
  if (file == INVALID_HANDLE_VALUE) return net::from_windows(static_cast<int>(GetLastError()));
  const int fd = _open_osfhandle(reinterpret_cast<intptr_t>(file), _O_WRONLY | _O_NOINHERIT);
  if (fd >= 0) return fd;
  CloseHandle(file);
  return -EMFILE;
}

size_t write_log(int fd, std::string_view bytes) {
  if (fd == kEventLog || (fd == 2 && is_service())) return report_event(bytes) ? bytes.size() : 0;
  DWORD done = 0;
  WriteFile(reinterpret_cast<HANDLE>(_get_osfhandle(fd)), bytes.data(),
            static_cast<DWORD>(bytes.size()), &done, nullptr);
  return done;
}

void close_log(int fd) {
  if (fd != kEventLog) _close(fd);
}

bool stderr_is_system_log() { return is_service(); }

Result<int> open_syslog(const std::string& address) {
  if (address.empty()) return kEventLog;
  return Error{Errc::not_built, 0, "syslog",
               "remote_syslog is not available on Windows; use log_file, or syslog for the event "
               "log"};
}

std::string syslog_line(int64_t, LogLevel level, std::string_view text, bool) {
  return "<" + std::to_string(syslog_severity(level)) + ">" + std::string(text) + '\n';
}

}  // namespace pipit
