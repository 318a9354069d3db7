// RecentEvents keeps the latest events, formatted for the monitoring page. Use it on one thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/spare_capacity.h"
#include "server/broker/stats.h"

namespace pipit {

class RecentEvents {
 public:
  enum class Level : uint8_t { good, attention, trouble };
  struct Event {
    int64_t at_ns = 0;  // Unix time
    Level level = Level::good;
    std::string text;
  };
  static constexpr size_t kEvents = 50, kTextBytes = 400;  // longer texts are shortened
  // The maximum memory of the events. Each allocation has up to 32 bytes of overhead.
  static constexpr size_t kKeptBytes = kEvents * (sizeof(Event) + kTextBytes + 32);

  void add(int64_t at_ns, Level level, std::string_view text) {
    events_.reserve(kEvents);
    if (events_.size() == kEvents) events_.pop_back();
    events_.insert(events_.begin(), {at_ns, level, shortened(text, kTextBytes)});
    release_spare_capacity(events_.front().text);
  }
  const std::vector<Event>& newest_first() const { return events_; }

 private:
  std::vector<Event> events_;
};

}  // namespace pipit
