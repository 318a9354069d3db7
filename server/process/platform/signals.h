// The signals that control a broker: how it receives them, and how `pipit --signal` finds it and sends them.
#pragma once
#include <cstdint>
#include <initializer_list>
#include <string>
#include <vector>

namespace pipit {

// SIGINT, SIGTERM, SIGUSR1, SIGUSR2, SIGHUP and SIGKILL. Windows has other ways to deliver them.
enum class Signal : uint8_t { interrupt, terminate, reopen_log, lame_duck, reload, kill };

struct ReceivedSignal {
  Signal signal;
  std::vector<std::string> answer_to;  // of a reload: the commands that wait, for ReloadAnswer
};

// Blocks these signals, so that wait_for_signal() receives them. Call it before any thread starts.
void hold_signals(std::initializer_list<Signal> signals);
// Blocks until one of the held signals arrives. Call it from one thread only.
ReceivedSignal wait_for_signal();

// Returns 0, or errno.
int send_signal(int pid, Signal signal);
// The other processes that were started by the name `program`, also through a link or from a file that was replaced since.
std::vector<int> processes_named(const std::string& program);
// The process of the service of Windows with that name. 0: none runs, as on all other systems.
int process_of_service(const std::string& name);

}  // namespace pipit
