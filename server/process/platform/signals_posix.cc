#include <pthread.h>
#include <signal.h>
#include <unistd.h>
#ifndef __linux__
#include <sys/sysctl.h>
#include <sys/types.h>
#endif
#ifdef __FreeBSD__
#include <sys/user.h>
#endif

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <system_error>
#include <utility>

#include "server/process/platform/reload_signal.h"
#include "server/process/platform/signals.h"
#include "transport/platform/file.h"

namespace pipit {
namespace {

// In the order of Signal.
constexpr std::array kSignalNumbers = {SIGINT, SIGTERM, SIGUSR1, SIGUSR2, SIGHUP, SIGKILL};

int signal_number(Signal signal) { return kSignalNumbers[static_cast<size_t>(signal)]; }

struct NamedProcess {
  int pid;
  std::string name;  // the kernel keeps its first kKeptOfName bytes
};

#ifdef __linux__
constexpr size_t kKeptOfName = 15;

std::vector<NamedProcess> all_processes() {
  std::vector<NamedProcess> all;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator("/proc", error)) {
    const int pid = std::atoi(entry.path().filename().c_str());
    if (pid <= 0) continue;
    if (const auto name = net::read_file(entry.path() / "comm", 256))
      all.push_back({pid, name.value().substr(0, name.value().find('\n'))});
  }
  return all;
}
#else
constexpr size_t kKeptOfName = MAXCOMLEN;

std::vector<NamedProcess> all_processes() {
#ifdef __APPLE__
  int query[] = {CTL_KERN, KERN_PROC, KERN_PROC_ALL};
  const auto named = [](const kinfo_proc& one) {
    return NamedProcess{one.kp_proc.p_pid, one.kp_proc.p_comm};
  };
#else
  int query[] = {CTL_KERN, KERN_PROC, KERN_PROC_PROC};
  const auto named = [](const kinfo_proc& one) { return NamedProcess{one.ki_pid, one.ki_comm}; };
#endif
  size_t size = 0;
  if (sysctl(query, 3, nullptr, &size, nullptr, 0) != 0) return {};
  std::vector<kinfo_proc> table(2 * size / sizeof(kinfo_proc));  // more may start meanwhile
  size = table.size() * sizeof(kinfo_proc);
  if (sysctl(query, 3, table.data(), &size, nullptr, 0) != 0) return {};
  std::vector<NamedProcess> all;
  for (size_t i = 0; i < size / sizeof(kinfo_proc); ++i) all.push_back(named(table[i]));
  return all;
}
#endif

}  // namespace

void hold_signals(std::initializer_list<Signal> signals) {
  sigset_t set;
  sigemptyset(&set);
  for (const Signal one : signals) sigaddset(&set, signal_number(one));
  pthread_sigmask(SIG_BLOCK, &set, nullptr);
  // The parent may have ignored one, as nohup does. macOS and FreeBSD drop such a signal even if it is blocked.
  for (const Signal one : signals) signal(signal_number(one), SIG_DFL);
}

ReceivedSignal wait_for_signal() {
  sigset_t set;
  sigemptyset(&set);
  for (const int number : kSignalNumbers)
    if (number != SIGKILL) sigaddset(&set, number);
  while (true) {
    std::vector<std::string> answer_to;
    const auto found = std::ranges::find(kSignalNumbers, take_signal(set, answer_to));
    if (found != kSignalNumbers.end())
      return {static_cast<Signal>(found - kSignalNumbers.begin()), std::move(answer_to)};
  }
}

int send_signal(int pid, Signal signal) {
  return kill(pid, signal_number(signal)) == 0 ? 0 : errno;
}

std::vector<int> processes_named(const std::string& program) {
  std::vector<int> found;
  for (const NamedProcess& one : all_processes())
    if (one.pid != getpid() && one.name == program.substr(0, kKeptOfName)) found.push_back(one.pid);
  return found;
}

int process_of_service(const std::string&) { return 0; }

}  // namespace pipit
