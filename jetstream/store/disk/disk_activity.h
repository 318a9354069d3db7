// DiskActivity lists the disk calls that are running, so that another thread can notice one that does not return.
// It also counts the written bytes. It reads no clock and takes no lock. Any thread.
#pragma once
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <thread>
#include <vector>

namespace pipit::js::store {

class Vfs;

class DiskActivity {
  struct Slot {
    std::atomic<uint64_t> number{0};  // 0: the slot is free
    std::atomic<const char*> name{""};
    std::atomic<std::thread::id> thread{};
  };

 public:
  // Lists a call while it exists. `name` is a static string.
  class Scope {
   public:
    Scope(DiskActivity& activity, const char* name);
    ~Scope();
    Scope(const Scope&) = delete;

   private:
    Slot* slot_ = nullptr;  // null: all slots were taken
  };

  // Returns Call{unique number, name, thread} for each. One that has only just begun may have the name and thread of an
  // earlier one.
  template <class Call>
  std::vector<Call> running() const {
    std::vector<Call> calls;
    for (const Slot& slot : slots_)
      if (const uint64_t number = slot.number.load(kOrder); number != 0)
        calls.push_back({number, slot.name.load(kOrder), slot.thread.load(kOrder)});
    return calls;
  }

  // Returns a Vfs that lists the calls of `vfs` and of its files here. This object must outlive them.
  std::unique_ptr<Vfs> watch(std::unique_ptr<Vfs> vfs);

  void count_written(uint64_t bytes) { written_bytes_.fetch_add(bytes, kOrder); }
  uint64_t written_bytes() const { return written_bytes_.load(kOrder); }

 private:
  static constexpr std::memory_order kOrder = std::memory_order_relaxed;
  static constexpr size_t kSlots = 128;

  std::atomic<uint64_t> calls_{0}, written_bytes_{0};
  std::array<Slot, kSlots> slots_;
};

}  // namespace pipit::js::store
