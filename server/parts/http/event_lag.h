// EventLag tracks how long events wait for an HTTP client that reads, but too slowly. HTTP has no PING that would show it.
// One thread.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace pipit::http_api {

class EventLag {
 public:
  // Call it with the number of bytes that the stream has accepted.
  void count_written(size_t bytes) { owed_ -= std::min(owed_, bytes); }
  // Call it every few seconds. Returns the time of an earlier call whose `pending` bytes are not all written yet.
  std::optional<int64_t> behind_since_ns(size_t pending, int64_t now_ns) {
    if (owed_ > 0) return owed_since_ns_;
    owed_ = pending;
    owed_since_ns_ = now_ns;
    return std::nullopt;
  }

 private:
  size_t owed_ = 0;
  int64_t owed_since_ns_ = 0;
};

}  // namespace pipit::http_api
