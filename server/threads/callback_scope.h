// CallbackScope marks a thread while a reactor of any server runs an application callback on it.
// There, close() and stop() do not wait for callbacks on other threads, because two callbacks could
// deadlock.
#pragma once

namespace pipit {

class CallbackScope {
 public:
  CallbackScope() { ++depth_; }
  ~CallbackScope() { --depth_; }
  CallbackScope(const CallbackScope&) = delete;

  // Whether the calling thread is inside a CallbackScope.
  static bool here() { return depth_ > 0; }

 private:
  static inline thread_local int depth_ = 0;
};

}  // namespace pipit
