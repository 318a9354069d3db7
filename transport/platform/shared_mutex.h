// SharedMutex: use it in place of std::shared_mutex, with std::unique_lock and std::shared_lock. That of mingw-w64 lets two
// threads in if they are the first to lock it.
#pragma once
#include <memory>

namespace pipit::net {

class SharedMutex {
 public:
  SharedMutex();
  ~SharedMutex();
  SharedMutex(const SharedMutex&) = delete;
  SharedMutex& operator=(const SharedMutex&) = delete;

  void lock();
  void unlock();
  void lock_shared();
  void unlock_shared();

 private:
  struct State;
  const std::unique_ptr<State> state_;
};

}  // namespace pipit::net
