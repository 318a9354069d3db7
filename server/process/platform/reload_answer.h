// The answer of the server to `pipit --signal reload`: whether it has accepted its configuration.
//
// A signal carries no text. So the command waits for datagrams on a Unix socket, and the server sends two: when it has
// received the signal, and when the reload has ended. reload_signal.h says how it finds the socket.
// On Windows a named pipe carries the command and one answer.
#pragma once
#include <string>
#include <vector>

#include "pipit/result.h"

namespace pipit {

// [the command] Requests a reload of the process `server` and returns when it has ended. Errc::invalid_config: the server
// refused the configuration; the text names the cause. Errc::timeout: the process has not confirmed the signal, because it
// is busy, an earlier version, or in another network namespace.
Result<void> request_reload(int server);

// [the server] Answers the commands that wait for a reload.
class ReloadAnswer {
 public:
  // `answer_to`: from the ReceivedSignal.
  explicit ReloadAnswer(std::vector<std::string> answer_to);
  void ended(const Result<void>& reload) const;

 private:
  void tell(const std::string& answer) const;

  const std::vector<std::string> answer_to_;
};

}  // namespace pipit
