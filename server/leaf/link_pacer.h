// LinkPacer: decides when a reactor writes to its links. A hub that passes a steady flow to many leaf nodes would else write
// a few messages to each of them in every turn, and spend most of its time in the kernel.
//
// Writes are counted in rounds. A round lasts kPerLinkNs for each link that is written to in it. If it has many links, each is
// written to once, and its further messages wait until the round ends. So the first messages after a rest never wait, nor do
// those of a server with few busy links. No I/O. One thread.
#pragma once
#include <algorithm>
#include <cstdint>
#include <utility>

namespace pipit {

class LinkPacer {
 public:
  // About ten times what a write costs.
  static constexpr int64_t kPerLinkNs = 200'000;
  static constexpr int64_t kLongestRoundNs = 10'000'000;
  static constexpr int64_t kManyLinks = 8;

  // A link has messages that may wait. `round`: the link's own note, 0 at first. Returns until when they wait; 0: the link
  // writes them now.
  int64_t wait_until_ns(uint64_t& round, int64_t now_ns) {
    if (now_ns >= end_ns()) {
      ++round_;
      begin_ns_ = now_ns;
      links_ = 0;
    }
    if (std::exchange(round, round_) == round_) return links_ < kManyLinks ? 0 : end_ns();
    ++links_;
    return 0;
  }

 private:
  int64_t end_ns() const { return begin_ns_ + std::min(links_ * kPerLinkNs, kLongestRoundNs); }

  uint64_t round_ = 1;
  int64_t begin_ns_ = 0;
  int64_t links_ = 0;  // that were written to in this round
};

}  // namespace pipit
