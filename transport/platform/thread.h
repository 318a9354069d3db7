// Signals and priority of the calling thread. Nothing here changes other threads of the program.
#pragma once
#include <cstddef>

namespace pipit::net {

// Threads that are started while this exists take no signal that is meant for the program, which may have blocked one to
// read it elsewhere. The signals of their own faults and of profilers still reach them.
class SignalsBlocked {
 public:
  SignalsBlocked();
  ~SignalsBlocked();
  SignalsBlocked(const SignalsBlocked&) = delete;

 private:
  [[maybe_unused]] alignas(8) std::byte mask_before_[128];
};

// Linux sets this nice value, macOS and Windows a lower class. Other systems have neither for a single thread.
// It does nothing in a systemd unit whose system call filter might kill the process.
void lower_thread_priority(int niceness);

// Names the calling thread for debuggers and crash reports. `name` has at most 15 characters. Windows ignores it.
void name_thread(const char* name);

}  // namespace pipit::net
