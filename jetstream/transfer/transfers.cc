#include "jetstream/transfer/transfers.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "jetstream/config/memory_sizes.h"
#include "jetstream/store/start_thread.h"
#include "jetstream/stream/shard.h"

namespace pipit::js {

bool Transfers::is_full() {
  std::list<Running> ended;
  const std::lock_guard lock(mutex_);
  for (auto each = running_.begin(); each != running_.end();) {
    const auto next = std::next(each);
    if (each->done) ended.splice(ended.end(), running_, each);
    each = next;
  }
  for (Running& each : ended) each.thread.join();  // they have let go of the lock for the last time
  constexpr uint64_t kMost = 64, kBytesOfEach = uint64_t{4} << 20;  // without its window
  const uint64_t each = kBytesOfEach + sizes::kBackupWindow.of(memory_.limit);
  return running_.size() >= std::clamp<uint64_t>(room_in_transit(memory_) / each, 1, kMost);
}

bool Transfers::start(std::function<void()> work) {
  if (is_full()) return false;
  const std::lock_guard lock(mutex_);
  if (stopped_) return false;
  Running& own = running_.emplace_back();
  auto thread = store::start_thread([this, &own, work = std::move(work)] {
    store::name_thread("pipit-backup");
    work();
    const std::lock_guard done(mutex_);
    own.done = true;
  });
  if (!thread) {
    running_.pop_back();
    return false;
  }
  own.thread = std::move(thread).value();
  return true;
}

bool Transfers::is_busy() {
  const std::lock_guard lock(mutex_);
  return !std::ranges::all_of(running_, &Running::done);
}

void Transfers::stop() {
  std::list<Running> ending;
  {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
    changed_.notify_all();
    ending.splice(ending.end(), running_);
  }
  for (Running& each : ending) each.thread.join();
}

bool Transfers::rest() {
  std::unique_lock lock(mutex_);
  return !changed_.wait_for(lock, std::chrono::milliseconds(2),
                            [this] { return stopped_ || is_cancelled_; });
}

bool Transfers::run_on_worker(std::function<void()> fn) {
  const auto done = std::make_shared<bool>(false);
  push_(std::move(fn));
  // This is a separate task, because the worker publishes its advisories after the first one.
  push_([this, done] {
    const std::lock_guard lock(mutex_);
    *done = true;
    changed_.notify_all();
  });
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [&] { return *done || stopped_; });
  return *done;
}

Host::Subscription Transfers::subscribe(const std::string& subject,
                                        const std::shared_ptr<Receiver>& receiver) {
  {
    const std::lock_guard lock(mutex_);
    listening_.push_back(receiver);
  }
  const auto made = homes_.run(kHome, [&](Shard& shard) {
    return shard.host() != nullptr ? shard.host()->subscribe(subject, "", *receiver) : 0;
  });
  return made.value_or(0);
}

void Transfers::unsubscribe(Host::Subscription subscription,
                            const std::shared_ptr<Receiver>& receiver) {
  const auto ran = homes_.run(kHome, [subscription](Shard& shard) {
    if (shard.host() != nullptr && subscription != 0) shard.host()->unsubscribe(subscription);
  });
  if (!ran) return;  // the reactor may still refer to the receiver
  const std::lock_guard lock(mutex_);
  std::erase(listening_, receiver);
}

void Transfers::publish(std::string subject, std::string headers, std::string payload) {
  Shard& shard = homes_.shard(kHome);
  homes_.post(kHome, [&shard, subject = std::move(subject), headers = std::move(headers),
                      payload = std::move(payload)] {
    if (shard.host() != nullptr) shard.host()->publish({subject, {}, headers, payload});
  });
}

}  // namespace pipit::js
