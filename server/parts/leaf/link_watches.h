// LinkWatches: the base class of LeafLink that reports to its watches. Used on the link's reactor.
#pragma once
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "protocol/link_watch.h"

namespace pipit {

class LinkWatches : public WatchedLink {
 public:
  void add_watch(const std::shared_ptr<LinkWatch>& watch) final {
    std::erase_if(watches_, [](const auto& each) { return each.expired(); });
    watch->on_added();
    watches_.emplace_back(watch);
  }

 protected:
  ~LinkWatches() = default;
  // Returns false if no watch has this deliver subject.
  bool report_oversized(std::string_view subject, uint32_t bytes) {
    bool is_watched = false;
    for (const auto& each : watches_)
      if (const auto watch = each.lock()) is_watched |= watch->on_oversized(subject, bytes);
    return is_watched;
  }
  void report_max_payload(int64_t bytes) {
    for (const auto& each : watches_)
      if (const auto watch = each.lock()) watch->on_max_payload(bytes);
  }
  void report_closed() {
    for (const auto& each : std::exchange(watches_, {}))
      if (const auto watch = each.lock()) watch->on_closed();
  }

 private:
  std::vector<std::weak_ptr<LinkWatch>> watches_;
};

}  // namespace pipit
