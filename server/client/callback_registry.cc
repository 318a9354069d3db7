#include "server/client/callback_registry.h"

#include <functional>
#include <mutex>
#include <utility>

#include "pipit/cancellation.h"

namespace pipit {
namespace {

struct CallbackDestruction {
  CallbackRegistry::AbandonedAwaits* awaits;  // null: they finish at once
};
// Set while this thread destroys a callback. The thread must not wait for any destruction then, because that could deadlock.
thread_local const CallbackDestruction* current_destruction = nullptr;

}  // namespace

void Cancellation::finish_abandoned(std::function<void()> finish) noexcept {
  if (current_destruction == nullptr || current_destruction->awaits == nullptr) return finish();
  current_destruction->awaits->push_back(std::move(finish));
}

void CallbackRegistry::add(Entry& entry) {
  const std::scoped_lock lock(mutex_);
  entry.next = std::exchange(first_, &entry);
  if (entry.next != nullptr) entry.next->previous = &entry;
}

void CallbackRegistry::discard(Entry* entry) {
  std::unique_lock lock(mutex_, std::try_to_lock);
  if (!lock.owns_lock()) {
    if (pid_ != net::process_id()) return;  // fork() has copied the locked mutex
    lock.lock();
  }
  entry->has_holder = false;
  if (entry->state == Entry::State::destroyed)
    delete entry;
  else if (entry->state == Entry::State::live && claims_ == 0)
    destroy_live(lock, *entry);
}

void CallbackRegistry::destroy(Entry& entry) {
  std::unique_lock lock(mutex_);
  if (entry.state == Entry::State::live) return destroy_live(lock, entry);
  if (current_destruction == nullptr)
    destroyed_.wait(lock, [&entry] { return entry.state == Entry::State::destroyed; });
}

void CallbackRegistry::claim_all() {
  const std::scoped_lock lock(mutex_);
  ++claims_;
}

CallbackRegistry::AbandonedAwaits CallbackRegistry::destroy_all() {
  AbandonedAwaits awaits;
  std::unique_lock lock(mutex_);
  while (first_ != nullptr) {
    Entry* entry = first_;
    while (entry != nullptr && entry->state != Entry::State::live) entry = entry->next;
    if (entry != nullptr)
      destroy_live(lock, *entry, &awaits);
    else if (current_destruction == nullptr)
      destroyed_.wait(lock);
    else
      break;
  }
  --claims_;
  return awaits;
}

void CallbackRegistry::destroy_live(std::unique_lock<std::mutex>& lock, Entry& entry,
                                    AbandonedAwaits* awaits) {
  entry.state = Entry::State::destroying;
  lock.unlock();
  const CallbackDestruction* const outer = current_destruction;
  const CallbackDestruction own{awaits == nullptr && outer != nullptr ? outer->awaits : awaits};
  current_destruction = &own;
  entry.destroy_callback();
  current_destruction = outer;
  lock.lock();
  entry.state = Entry::State::destroyed;
  (entry.previous != nullptr ? entry.previous->next : first_) = entry.next;
  if (entry.next != nullptr) entry.next->previous = entry.previous;
  if (!entry.has_holder) delete &entry;
  destroyed_.notify_all();
}

}  // namespace pipit
