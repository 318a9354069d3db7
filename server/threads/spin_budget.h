// SpinBudget decides whether a thread spins for a moment before it sleeps.
//
// A spin that fails has wasted its time, so the thread then sleeps through many waits before it tries again. This one rule covers
// slow replies, a busy machine and a single CPU. One thread uses it.
#pragma once
#include <cstdint>

namespace pipit {

class SpinBudget {
 public:
  // The longest spin.
  static int64_t limit_ns();

  // Call it once for each wait. If it returns true, spin, and call note().
  bool allows_spin();
  void note(bool has_succeeded);

 private:
  int credit_ = 0;  // if negative, the number of waits that must sleep
};

}  // namespace pipit
