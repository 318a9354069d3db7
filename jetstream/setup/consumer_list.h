// ConsumerList: a stream's consumers, for API requests and monitoring on other threads. Only the
// stream's reactor changes it, so it matches the running consumers. Any thread may read it.
#pragma once
#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "jetstream/setup/consumer_setup.h"

namespace pipit::js {

class ConsumerList {
 public:
  // Makes the setup for a consumer of this stream, without listing it. It shares its rules with the one that was made
  // before, if they are equal.
  ConsumerRef make(const ConsumerConfig& config, int64_t created_ns, store::StreamId notes) {
    std::unique_lock lock(mutex_);
    std::shared_ptr<const ConsumerRules> known = latest_rules_.lock();
    lock.unlock();
    auto made = std::make_shared<const ConsumerSetup>(config, created_ns, notes, std::move(known));
    lock.lock();
    latest_rules_ = made->rules_ref();
    return made;
  }
  // Returns null if no consumer has this name.
  ConsumerRef find(std::string_view name) const {
    const std::lock_guard lock(mutex_);
    const auto at = place(name);
    return at != all_.end() && (*at)->name() == name ? *at : nullptr;
  }
  // Sorted by name.
  std::vector<ConsumerRef> all() const {
    const std::lock_guard lock(mutex_);
    return all_;
  }
  size_t count() const {
    const std::lock_guard lock(mutex_);
    return all_.size();
  }
  // From now on `total` includes count(). Only the first call has an effect.
  void count_in(std::shared_ptr<std::atomic<size_t>> total);
  // Adds a consumer, or replaces the one with the same name.
  void put(ConsumerRef consumer) {
    const std::lock_guard lock(mutex_);
    const auto at = place(consumer->name());
    const bool is_known = at != all_.end() && (*at)->name() == consumer->name();
    if (is_known) remove_from_indexes(**at);
    add_to_indexes(*consumer);
    if (is_known)
      *at = std::move(consumer);
    else
      all_.insert(at, std::move(consumer));
    if (total_ && !is_known) ++*total_;
  }
  void remove(std::string_view name) {
    const std::lock_guard lock(mutex_);
    const auto at = place(name);
    if (at == all_.end() || (*at)->name() != name) return;
    remove_from_indexes(**at);
    all_.erase(at);
    if (total_) --*total_;
  }
  // True if a counted consumer with another name than `except` may want a message that matches `filter`.
  bool has_overlap(std::string_view filter, std::string_view except);
  size_t count_of_owner(std::string_view owner) const;
  // Returns why the stored consumers could not be read yet, or an empty string if the list is
  // complete.
  std::string fault() const {
    const std::lock_guard lock(mutex_);
    return fault_;
  }
  void set_fault(std::string why) {
    const std::lock_guard lock(mutex_);
    fault_ = std::move(why);
  }

 private:
  void add_filters(const ConsumerSetup& consumer);
  void add_to_indexes(const ConsumerSetup& consumer);
  void remove_from_indexes(const ConsumerSetup& consumer);
  std::vector<ConsumerRef>::const_iterator place(std::string_view name) const {
    return std::lower_bound(
        all_.begin(), all_.end(), name,
        [](const ConsumerRef& each, std::string_view wanted) { return each->name() < wanted; });
  }
  std::vector<ConsumerRef>::iterator place(std::string_view name) {
    return all_.begin() + (std::as_const(*this).place(name) - all_.cbegin());
  }

  mutable std::mutex mutex_;
  std::vector<ConsumerRef> all_;
  std::string fault_;
  std::shared_ptr<std::atomic<size_t>> total_;
  // The filters of counted consumers. Made by the first has_overlap(), so only work queues have it.
  std::optional<std::multimap<std::string, const ConsumerSetup*>> by_filter_;
  std::map<std::string, size_t, std::less<>> count_by_owner_;
  std::weak_ptr<const ConsumerRules> latest_rules_;
};

}  // namespace pipit::js
