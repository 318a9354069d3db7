// Declarations that the Windows files of this folder share.
#pragma once
#include <string>
#include <vector>

#include "server/process/platform/signals.h"

namespace pipit {

// [any thread] Queues a signal for wait_for_signal().
void post_signal(ReceivedSignal received);
// Starts the thread that takes the commands of `pipit --signal`.
void listen_for_commands();

// Whether the service control manager has started this process.
bool is_service();

struct ListedProcess {
  int pid, parent;
  std::string program;  // the name of its file, in lower case
};
std::vector<ListedProcess> all_processes();

}  // namespace pipit
