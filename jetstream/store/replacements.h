// Replacements: the messages of a stream that a newer one of their subject has replaced lately. With them a count of
// messages can be brought up to date, without a look at every subject.
//
// It records nothing before the first count, and stops after kMost replacements without another count. Not thread-safe: the
// store's lock guards it.
#pragma once
#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

namespace pipit::js::store {

class Replacements {
 public:
  static constexpr size_t kMost = 4096;
  struct One {
    uint64_t seq = 0, by = 0;  // the sequences of the old message and of the new one
  };

  // Keeps what the messages after `last_seq`, the stream's last one, replace.
  void begin(uint64_t last_seq) {
    if (!is_kept_) since_ = last_seq;
    is_kept_ = true;
    not_asked_for_ = 0;
  }
  void add(One one) {
    if (!is_kept_) return;
    if (++not_asked_for_ > kMost) {
      *this = {};
      return;
    }
    if (all_.size() == kMost) {
      since_ = all_.front().by;
      all_.pop_front();
    }
    all_.push_back(one);
  }
  // The messages after `last_seq` were not stored.
  void take_back(uint64_t last_seq) {
    while (!all_.empty() && all_.back().by > last_seq) all_.pop_back();
    since_ = std::min(since_, last_seq);
  }
  // What the messages after `after` up to `through` have replaced of the messages from `from` up to `after`. Nothing: it is
  // not known any more.
  std::optional<std::vector<One>> find(uint64_t from, uint64_t after, uint64_t through) const {
    if (!is_kept_ || after < since_) return {};
    std::vector<One> found;
    auto next = std::ranges::upper_bound(all_, after, {}, &One::by);
    for (; next != all_.end() && next->by <= through; ++next)
      if (next->seq >= from && next->seq <= after) found.push_back(*next);
    return found;
  }
  size_t bytes() const { return 512 + all_.size() * sizeof(One); }  // an empty deque has a block

 private:
  bool is_kept_ = false;
  uint64_t since_ = 0;  // all that later messages have replaced is here
  size_t not_asked_for_ = 0;
  std::deque<One> all_;  // `by` rises
};

}  // namespace pipit::js::store
