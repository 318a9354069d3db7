// The signal carries the command's number, and the socket has an abstract name. So the two processes need no folder in
// common, which a service with a private /tmp does not have.
#include <signal.h>

#include <cerrno>

#include "server/process/platform/reload_signal.h"

namespace pipit {

std::string answer_socket_name(int, int number) {
  return '\0' + ("pipit-reload-" + std::to_string(number));
}

int send_reload_signal(int server, int number) {
  return sigqueue(server, SIGHUP, {.sival_int = number}) == 0 ? 0 : errno;
}

int take_signal(const sigset_t& signals, std::vector<std::string>& answer_to) {
  siginfo_t info;
  const int signal = sigwaitinfo(&signals, &info);
  if (signal == SIGHUP && info.si_code == SI_QUEUE && info.si_value.sival_int > 0)
    answer_to.push_back(answer_socket_name(0, info.si_value.sival_int));
  return signal;
}

}  // namespace pipit
