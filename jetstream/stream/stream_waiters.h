// StreamWaiters: readers outside of JetStream that wait for the next change of a stream: a committed message, or its
// creation, update or deletion. One for each Shard, on its reactor.
#pragma once
#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <utility>

namespace pipit::js {

class StreamWaiters {
 public:
  // Called once, perhaps inside a delivery, so it may only post a task. `ended`: the account has no JetStream any more.
  using Wake = std::function<void(bool ended)>;

  // Wakes and replaces an earlier waiter with the same `stream` and `number`, so that ended readers leave no entry.
  void add(const std::string& stream, size_t number, Wake wake) {
    if (const Wake earlier = std::exchange(waiting_[{stream, number}], std::move(wake)))
      earlier(false);
  }
  void wake(const std::string& stream) {
    auto at = waiting_.lower_bound({stream, 0});
    for (; at != waiting_.end() && at->first.first == stream; at = waiting_.erase(at))
      at->second(false);
  }
  void wake_all(bool ended) {
    for (const auto& [key, wake] : std::exchange(waiting_, {})) wake(ended);
  }

 private:
  std::map<std::pair<std::string, size_t>, Wake> waiting_;
};

}  // namespace pipit::js
