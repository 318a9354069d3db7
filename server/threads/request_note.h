// Tells the thread that turns a reactor that a client got a request in this turn, so that a reply is likely to follow soon.
#pragma once
#include <utility>

namespace pipit {

class RequestNote {
 public:
  static void set() { is_set_ = true; }
  // Whether this thread has called set() since its last call of take().
  static bool take() { return std::exchange(is_set_, false); }

 private:
  static inline thread_local bool is_set_ = false;
};

}  // namespace pipit
