// StartWatch: logs the progress of JetStream's startup. Opening a large or damaged store, or one on
// a slow disk, can take minutes, during which clients are refused.
#pragma once
#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "jetstream/config/settings.h"

namespace pipit {

class StartWatch {
 public:
  using Say = std::function<void(const std::string& line)>;

  // Calls `say` on a thread of its own, each time that `period` has passed. `streams` is shared with the
  // store that is being opened.
  StartWatch(std::shared_ptr<const js::RecoveryCount> streams, Say say,
             std::chrono::milliseconds period = std::chrono::seconds(5));
  // `say` is never called after the destructor returns.
  ~StartWatch();
  StartWatch(const StartWatch&) = delete;

  std::chrono::nanoseconds elapsed() const;

 private:
  struct State;
  const std::unique_ptr<State> state_;
};

}  // namespace pipit
