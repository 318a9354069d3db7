// RequestHints: what a client has learned about the best form of its requests to JetStream, such as that its user may not
// send one of them. A hint only chooses the form that is tried first, so it may be stale or forgotten. Any thread.
#pragma once
#include <cstddef>
#include <functional>
#include <mutex>
#include <string_view>
#include <vector>

namespace pipit {

class RequestHints {
 public:
  // `subject`: of a request, or the part of it that the hint is about.
  bool has(std::string_view subject) const {
    const size_t hash = std::hash<std::string_view>()(subject);
    const std::lock_guard lock(mutex_);
    for (const size_t each : hashes_)
      if (each == hash) return true;
    return false;
  }
  void set(std::string_view subject, bool holds) {
    const size_t hash = std::hash<std::string_view>()(subject);
    const std::lock_guard lock(mutex_);
    std::erase(hashes_, hash);
    if (!holds) return;
    if (hashes_.size() == kMost) hashes_.erase(hashes_.begin());
    hashes_.push_back(hash);
  }
  void clear() {
    const std::lock_guard lock(mutex_);
    hashes_.clear();
  }

 private:
  // Beyond this number, the oldest hint is forgotten, and its request is tried again.
  static constexpr size_t kMost = 256;

  mutable std::mutex mutex_;
  std::vector<size_t> hashes_;  // the oldest first
};

}  // namespace pipit
