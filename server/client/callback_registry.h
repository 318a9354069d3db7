// CallbackRegistry lists the callbacks of one client, so that close() can destroy them on its own thread, without waiting for
// the reactor to discard the subscriptions and requests that hold them. The program may then unload their code.
//
// Any thread. No lock is held while a callback is destroyed, because its captures may use or own the client. The registry does
// not know whether a callback is running: the closing thread rules that out first, by I2 of ClientLink.
#pragma once
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "transport/platform/process.h"

namespace pipit {

class CallbackRegistry {
 public:
  // The calls of Cancellation::finish_abandoned() that destructors have made.
  using AbandonedAwaits = std::vector<std::function<void()>>;

  struct Entry {
    enum class State : uint8_t { live, destroying, destroyed };
    virtual ~Entry() = default;
    virtual void destroy_callback() = 0;

    Entry* previous = nullptr;
    Entry* next = nullptr;
    State state = State::live;
    bool has_holder = true;
  };

  void add(Entry& entry);
  // Takes over `entry` from its holder, and deletes it once its callback is destroyed.
  void discard(Entry* entry);
  // Destroys one callback, or waits for the thread that is doing so.
  void destroy(Entry& entry);
  // Until destroy_all(), which has to follow, discard() leaves callbacks to that call.
  void claim_all();
  // Destroys all callbacks, and waits for those that other threads are destroying.
  [[nodiscard]] AbandonedAwaits destroy_all();

 private:
  // Releases `lock` meanwhile, and may delete `entry`. `awaits`: null unless destroy_all() collects them.
  void destroy_live(std::unique_lock<std::mutex>& lock, Entry& entry,
                    AbandonedAwaits* awaits = nullptr);

  const int pid_ = net::process_id();
  std::mutex mutex_;  // guards the members below and the entries' fields
  std::condition_variable destroyed_;
  Entry* first_ = nullptr;  // lists the entries whose callbacks still exist
  uint32_t claims_ = 0;
};

// Owns a std::function. After register_in(), the registry may destroy the function earlier.
template <class Function>
class HeldCallback {
 public:
  HeldCallback() = default;
  HeldCallback(Function function) : slot_(std::make_unique<Slot>()) {  // NOLINT: implicit
    slot_->function.swap(function);
  }
  HeldCallback(HeldCallback&&) noexcept = default;
  HeldCallback& operator=(HeldCallback&& other) noexcept {
    slot_.swap(other.slot_);
    registry_.swap(other.registry_);
    return *this;
  }
  ~HeldCallback() {
    if (registry_ != nullptr) registry_->discard(slot_.release());
  }

  // Call it at most once, before other threads know this object.
  void register_in(std::shared_ptr<CallbackRegistry> registry) {
    registry_ = std::move(registry);
    registry_->add(*slot_);
  }
  void destroy() const {
    if (registry_ != nullptr) registry_->destroy(*slot_);
  }
  Function& get() const { return slot_->function; }

 private:
  struct Slot final : CallbackRegistry::Entry {
    void destroy_callback() override { function = nullptr; }
    Function function;
  };

  std::unique_ptr<Slot> slot_;
  std::shared_ptr<CallbackRegistry> registry_;
};

}  // namespace pipit
