// HeapWatch: a thread of the binary that measures the process's memory. It returns malloc's free
// memory to the system, and reports untracked memory to the ledger. A library can do neither,
// because the heap belongs to its host. A burst can outrun this thread, so near the limit the
// reactors do the same when their buffers grow.
#pragma once
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <thread>

#include "server/buffers/memory/ledger.h"

namespace pipit {

class Drive;
struct Broker;

// The memory limit that follows from the control group: three quarters of its limit. The rest is for the kernel's socket
// buffers and the pages of the program. 0: it has no limit below the memory of the machine.
uint64_t inherited_memory_limit();

class HeapWatch {
 public:
  // Both outlive it. If the system has no thread for it, the server runs without it.
  HeapWatch(Broker& broker, Drive& drive);
  ~HeapWatch();
  HeapWatch(const HeapWatch&) = delete;

 private:
  void run();

  Drive& drive_;
  MemoryLedger& ledger_;
  std::mutex mutex_;
  std::condition_variable stop_;
  bool stops_ = false;
  std::thread thread_;
};

}  // namespace pipit
