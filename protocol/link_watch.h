// How a mirror or source observes the leaf links to its origin.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

namespace pipit {

// Receives what links report about the deliveries of one consumer. Each link calls it on its own reactor.
class LinkWatch {
 public:
  virtual ~LinkWatch() = default;
  virtual void on_added() = 0;
  virtual void on_closed() = 0;
  // A message exceeds max_payload. Returns true if it is a delivery of this consumer; the link then discards it.
  virtual bool on_oversized(std::string_view subject, uint32_t bytes) = 0;
  // The link's limit may have changed; negative: it has none.
  virtual void on_max_payload(int64_t bytes) = 0;
};

// A leaf link. Call it on its reactor.
class WatchedLink {
 public:
  // Calls `then` when the other side has read all that was sent so far, and all that it had sent by then has arrived. A
  // Pipit up to 0.4.0 guarantees only the former. If the link closes first, it destroys `then` without a call.
  virtual void after_round_trip(std::function<void()> then) = 0;
  // Reports to `watch` as long as it has another owner. An oversized delivery then does not close the link.
  virtual void add_watch(const std::shared_ptr<LinkWatch>& watch) = 0;

 protected:
  ~WatchedLink() = default;
};

}  // namespace pipit
