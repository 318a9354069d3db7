// StartWatch: says in the log how far the start of JetStream is, as long as it lasts. A store that is large,
// damaged or on a slow disk may take minutes, in which clients are refused.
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
  // Returns when no more calls follow.
  ~StartWatch();
  StartWatch(const StartWatch&) = delete;

  std::chrono::nanoseconds elapsed() const;

 private:
  struct State;
  const std::unique_ptr<State> state_;
};

}  // namespace pipit
