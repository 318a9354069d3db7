// RetainedWrites: the topics whose retained message is on its way to the disk. Writes of one reactor arrive in their order.
// Those of two reactors can pass each other and leave the older message on the disk, so the topic is written once more.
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
    uint16_t reactor = 0;  // of the first one
    bool overlap = false;
    uint32_t open = 0;
  };

  std::mutex mutex_;
  std::map<std::string, Writes, std::less<>> by_subject_;
};

}  // namespace pipit::mqtt
