// Handovers: the messages with QoS 2 that are on their way from $MQTT_qos2in into the queues. Such a message is in both
// places for a moment. If the server ends then, the next start knows by its copies that the queues have it. So no queue may
// forget a copy during that moment, and a device calls wait() before it acknowledges a copy.
//
// Any thread.
//
// The way of a message with QoS 2 from a client:
//   1. It is in $MQTT_qos2in before PUBREC is sent.
//   2. After PUBREL its copies are written to the queues under message ids. Then it is deleted from $MQTT_qos2in.
//   3. After a kill, load_realm() finds the copies and names them in the message's record. The next PUBREL writes only
//      the missing ones.
// If a later message would overtake it, the copies are written before PUBREL, and the record says so.
#pragma once
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <set>
#include <utility>
#include <vector>

namespace pipit::mqtt {

class Handovers {
 public:
  // Call it before the first copy is written. Returns the number for end().
  uint64_t begin() {
    const std::lock_guard lock(mutex_);
    open_.insert(open_.end(), ++last_);
    return last_;
  }
  void end(uint64_t number) {
    std::vector<std::function<void()>> due;
    {
      const std::lock_guard lock(mutex_);
      open_.erase(number);
      const uint64_t oldest = open_.empty() ? UINT64_MAX : *open_.begin();
      for (; !waiting_.empty() && waiting_.front().first < oldest; waiting_.pop_front())
        due.push_back(std::move(waiting_.front().second));
    }
    for (const std::function<void()>& then : due) then();
  }
  // end() calls `then` when all have ended that are open now. False: none is open, and `then` is never called.
  bool wait(std::function<void()> then) {
    const std::lock_guard lock(mutex_);
    if (!open_.empty()) waiting_.emplace_back(last_, std::move(then));
    return !open_.empty();
  }

 private:
  std::mutex mutex_;
  uint64_t last_ = 0;
  std::set<uint64_t> open_;
  std::deque<std::pair<uint64_t, std::function<void()>>> waiting_;  // for all up to this number
};

}  // namespace pipit::mqtt
