// RetainedWrites: the topics with a pending write of their retained message. One reactor's writes stay in order.
// Writes from two reactors can be reordered and leave the older value on disk, so that topic is written again.
//
// Any thread.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <string_view>

namespace pipit::mqtt {

class RetainedWrites {
 public:
  // Call it before reading the message that is to be written.
  void begin(const std::string& subject, uint16_t reactor) {
    const std::lock_guard lock(mutex_);
    Writes& writes = by_subject_.try_emplace(subject, Writes{reactor}).first->second;
    writes.overlap = writes.overlap || writes.reactor != reactor;
    ++writes.open;
  }
  // Reports a write for this topic that bypassed begin().
  void cross(std::string_view subject) {
    const std::lock_guard lock(mutex_);
    if (const auto found = by_subject_.find(subject); found != by_subject_.end())
      found->second.overlap = true;
  }
  // Once for each begin(). True: this was the last of writes that overlapped, and the caller has to write the topic again.
  bool end(const std::string& subject) {
    const std::lock_guard lock(mutex_);
    const auto found = by_subject_.find(subject);
    if (--found->second.open > 0) return false;
    const bool overlap = found->second.overlap;
    by_subject_.erase(found);
    return overlap;
  }

 private:
  struct Writes {
    uint16_t reactor = 0;  // the reactor of the first write
    bool overlap = false;
    uint32_t open = 0;
  };

  std::mutex mutex_;
  std::map<std::string, Writes, std::less<>> by_subject_;
};

}  // namespace pipit::mqtt
