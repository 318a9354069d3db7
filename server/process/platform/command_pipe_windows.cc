// `pipit --signal` on Windows. The server listens on a named pipe that has its pid in the name. A command writes one byte,
// the Signal, and reads until the server closes the pipe: one letter, and after a refused reload the reason.
#include <windows.h>
// The next header needs the types of windows.h.
#include <sddl.h>

#include <cerrno>
#include <cstring>
#include <memory>
#include <string>
#include <utility>

#include "server/process/platform/reload_answer.h"
#include "server/process/platform/signals.h"
#include "server/process/platform/windows_control.h"
#include "transport/platform/process.h"
#include "transport/start_thread.h"

namespace pipit {
namespace {

constexpr DWORD kLongestAnswer = 16 * 1024;
constexpr DWORD kPatienceMs = 10'000;
constexpr char kDone = 'd', kRefused = 'r';

struct CloseKernelHandle {
  void operator()(HANDLE handle) const { CloseHandle(handle); }
};
using Handle = std::unique_ptr<void, CloseKernelHandle>;

std::wstring pipe_name(int pid) { return LR"(\\.\pipe\pipit-)" + std::to_wstring(pid); }

// Returns null on failure. Only the local system, administrators and the owner may open the pipe.
Handle create_pipe(DWORD flags) {
  SECURITY_ATTRIBUTES rights{sizeof rights, nullptr, FALSE};
  if (!ConvertStringSecurityDescriptorToSecurityDescriptorW(
          L"D:(A;;GA;;;SY)(A;;GA;;;BA)(A;;GA;;;OW)", SDDL_REVISION_1, &rights.lpSecurityDescriptor,
          nullptr))
    return nullptr;
  const HANDLE pipe = CreateNamedPipeW(pipe_name(net::process_id()).c_str(),
                                       PIPE_ACCESS_DUPLEX | flags, PIPE_REJECT_REMOTE_CLIENTS,
                                       PIPE_UNLIMITED_INSTANCES, kLongestAnswer, 1, 0, &rights);
  LocalFree(rights.lpSecurityDescriptor);
  return Handle(pipe == INVALID_HANDLE_VALUE ? nullptr : pipe);
}

// Does not wait, since the pipe has room for it.
void write_answer(HANDLE pipe, std::string_view answer) {
  answer = answer.substr(0, kLongestAnswer);
  DWORD written = 0;
  WriteFile(pipe, answer.data(), static_cast<DWORD>(answer.size()), &written, nullptr);
}

void take_command(Handle pipe) {
  uint8_t number = 0;
  DWORD size = 0;
  if (!ReadFile(pipe.get(), &number, 1, &size, nullptr) || size != 1) return;
  const auto signal = static_cast<Signal>(number);
  if (signal == Signal::reload)  // ReloadAnswer closes the pipe
    return post_signal({signal, {std::to_string(HandleToLong(pipe.release()))}});
  if (signal >= Signal::kill) return;
  write_answer(pipe.get(), {&kDone, 1});
  post_signal({signal, {}});
}

void take_commands(Handle pipe) {
  while (pipe) {
    // If the command has connected or ended already, this fails, and the read tells which.
    ConnectNamedPipe(pipe.get(), nullptr);
    // The next instance comes first, so that the name is never free for another program.
    take_command(std::exchange(pipe, create_pipe(0)));
  }
}

// Returns 0, or errno. An empty `answer`: the server has ended.
int send_command(int pid, Signal signal, std::string& answer) {
  const std::wstring name = pipe_name(pid);
  HANDLE opened = nullptr;
  // Connects anonymously, so that a program which squats on the name cannot impersonate this user.
  while ((opened = CreateFileW(name.c_str(), GENERIC_READ | GENERIC_WRITE, 0, nullptr,
                               OPEN_EXISTING, SECURITY_SQOS_PRESENT | SECURITY_ANONYMOUS,
                               nullptr)) == INVALID_HANDLE_VALUE) {
    const DWORD fault = GetLastError();
    if (fault != ERROR_PIPE_BUSY) return fault == ERROR_ACCESS_DENIED ? EPERM : ESRCH;
    if (!WaitNamedPipeW(name.c_str(), kPatienceMs)) return EBUSY;
  }
  const Handle pipe(opened);
  ULONG owner = 0;
  if (!GetNamedPipeServerProcessId(opened, &owner) || owner != static_cast<ULONG>(pid))
    return ESRCH;
  DWORD size = 0;
  if (!WriteFile(opened, &signal, 1, &size, nullptr)) return ESRCH;
  char piece[1024];
  while (answer.size() < kLongestAnswer && ReadFile(opened, piece, sizeof piece, &size, nullptr))
    answer.append(piece, size);
  return 0;
}

}  // namespace

// Without the pipe or the thread the server runs all the same, and `pipit --signal` does not find it.
void listen_for_commands() {
  const HANDLE first = create_pipe(FILE_FLAG_FIRST_PIPE_INSTANCE).release();
  if (first == nullptr) return;
  if (auto thread = net::start_thread("pipit-commands", [first] { take_commands(Handle(first)); }))
    thread.value().detach();
  else
    CloseHandle(first);
}

// As with nats-server on Windows, `stop` is an orderly end like `quit`, and both wait for it.
int send_signal(int pid, Signal signal) {
  if (signal == Signal::kill) signal = Signal::interrupt;
  if (pid == net::process_id()) {
    post_signal({signal, {}});
    return 0;
  }
  const Handle process(OpenProcess(SYNCHRONIZE, FALSE, static_cast<DWORD>(pid)));
  std::string answer;
  if (const int error = send_command(pid, signal, answer); error != 0) return error;
  if (answer.empty()) return ESRCH;
  const bool waits = signal == Signal::interrupt && process;
  return waits && WaitForSingleObject(process.get(), kPatienceMs) == WAIT_TIMEOUT ? ETIMEDOUT : 0;
}

Result<void> request_reload(int server) {
  constexpr const char* kWhere = "reload";
  std::string answer;
  if (const int error = send_command(server, Signal::reload, answer); error != 0)
    return Error{Errc::io, error, kWhere, std::string("cannot signal: ") + std::strerror(error)};
  if (answer.empty()) return Error{Errc::closed, 0, kWhere, "the server has exited"};
  if (answer.front() == kDone) return {};
  return Error{Errc::invalid_config, 0, kWhere, answer.substr(1)};
}

ReloadAnswer::ReloadAnswer(std::vector<std::string> answer_to) : answer_to_(std::move(answer_to)) {}

void ReloadAnswer::ended(const Result<void>& reload) const {
  tell(reload ? std::string{kDone} : kRefused + reload.error().text);
}

void ReloadAnswer::tell(const std::string& answer) const {
  for (const std::string& number : answer_to_) {
    const Handle pipe(LongToHandle(std::stol(number)));
    write_answer(pipe.get(), answer);
  }
}

}  // namespace pipit
