// What a thread needs to wait for several event loops, and another thread to notice that it is stuck. Only for Linux.
#pragma once
#include <cstddef>
#include <cstdint>

#include "transport/platform/wake.h"

namespace pipit {

// Waits for the backend descriptors of up to 64 event loops. One thread calls wait(); any thread calls the rest.
class LoopSet {
 public:
  LoopSet();
  ~LoopSet();
  LoopSet(const LoopSet&) = delete;
  // 0, or the errno of the constructor; then use nothing else.
  int error() const { return error_; }

  // False: the system has no resources for it. The kernel visits each socket of the loop, so do not hold a lock.
  bool add(int backend_fd) const;
  // After add(): wait() reports that loop as the bit `index`.
  void watch(int backend_fd, size_t index) const;
  void remove(int backend_fd) const;

  // Returns a bit for each loop that has events; 0 after a timeout or a wake(). A `timeout_ms` of -1 is none.
  uint64_t wait(int64_t timeout_ms) const;
  void wake() const { wake_.set(); }

 private:
  net::Wake wake_;
  int descriptor_ = -1;
  int error_ = 0;
};

// A timer that can be postponed without waking the thread that waits for it. One thread calls wait(); any thread the rest.
class Alarm {
 public:
  Alarm();
  ~Alarm();
  Alarm(const Alarm&) = delete;
  // 0, or the errno of the constructor; then use nothing else.
  int error() const { return error_; }

  // Replaces the earlier time. 0 turns the alarm off.
  void set(int64_t delay_ns) const;
  // Returns at the alarm, after a wake(), or after `timeout_ms` unless that is -1.
  void wait(int64_t timeout_ms) const;
  void wake() const { wake_.set(); }

 private:
  net::Wake wake_;
  int descriptor_ = -1;
  int error_ = 0;
};

}  // namespace pipit
