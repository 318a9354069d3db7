// StartSignals: ends the process when SIGINT or SIGTERM comes before the server runs. A start may take
// minutes, for example with a large store on a slow disk, or wait for the reader of a log.
//
// Stored messages are safe, because the store tolerates an exit at any moment.
#pragma once
#include <functional>
#include <thread>

#include "pipit/options.h"

namespace pipit {

class StartSignals {
 public:
  // Both signals have to be blocked in all threads. `end` is called on a thread of its own with the name of
  // the signal, and does not return.
  explicit StartSignals(std::function<void(const char* name)> end);
  // After this, the caller has to handle the signals.
  ~StartSignals();
  StartSignals(const StartSignals&) = delete;

 private:
  std::thread thread_;
};

}  // namespace pipit
