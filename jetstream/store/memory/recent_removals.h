// RecentRemovals: the messages that a stream in memory has lost lately. With them a count of messages can be brought up to
// date, without a look at every subject.
//
// It records nothing before the first count, and stops when it has filled up without another count. Not thread-safe: the
// stream's lock guards it.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

namespace pipit::js::store {

// The subjects that a count has to add or subtract. They share one string, because there can be
// thousands.
class CountChanges {
 public:
  void add(std::string_view subject, bool came) {
    texts_ += subject;
    all_.push_back({static_cast<uint32_t>(subject.size()), came});
  }
  size_t size() const { return all_.size(); }
  template <class Takes>
  int64_t sum(const Takes& takes) const {
    int64_t sum = 0;
    const char* at = texts_.data();
    for (const One& one : all_) {
      if (takes(std::string_view(at, one.size))) sum += one.came ? 1 : -1;
      at += one.size;
    }
    return sum;
  }

 private:
  struct One {
    uint32_t size;
    bool came;
  };
  std::string texts_;
  std::vector<One> all_;
};

class RecentRemovals {
 public:
  // Starts recording. `removals` is the number of removals so far. The capacity grows with the
  // stream, so the recount after an overflow costs at most eight steps for each removal.
  void begin(uint64_t removals, size_t messages, uint64_t stream_bytes) {
    capacity_ = std::max(messages / 8, kMinCapacity);
    max_bytes_ = std::max(stream_bytes / 8, kMinBytes);
    if (!is_kept_) since_ = removals;
    is_kept_ = true;
    not_asked_for_ = 0;
  }
  void stop() {
    if (is_kept_) *this = {};
  }
  void add(uint64_t number, uint64_t seq, std::string_view subject) {
    if (!is_kept_) return;
    if (++not_asked_for_ > capacity_) return stop();
    all_.push_back({number, seq, std::string(subject)});
    bytes_ += subject.size();
    while (all_.size() > capacity_ || bytes_ > max_bytes_) {
      since_ = all_.front().number;
      bytes_ -= all_.front().subject.size();
      all_.pop_front();
    }
  }
  // Calls visit(seq, subject) for the removals with numbers above `after`, up to `through`. Returns
  // false if they are no longer recorded.
  template <class Visit>
  bool visit(uint64_t after, uint64_t through, const Visit& visit) const {
    if (after == through) return true;
    if (!is_kept_ || after < since_) return false;
    for (auto at = std::ranges::upper_bound(all_, after, {}, &One::number);
         at != all_.end() && at->number <= through; ++at)
      visit(at->seq, at->subject);
    return true;
  }
  size_t memory() const { return all_.size() * sizeof(One) + bytes_; }

 private:
  // The oldest removals beyond the capacity are forgotten. That costs a recount, but counts stay exact.
  static constexpr size_t kMinCapacity = 4096;
  static constexpr uint64_t kMinBytes = 1 << 20;

  struct One {
    uint64_t number, seq;
    std::string subject;
  };
  bool is_kept_ = false;
  uint64_t since_ = 0;      // all later removals are recorded
  uint64_t max_bytes_ = 0;  // of subjects
  size_t capacity_ = 0, not_asked_for_ = 0, bytes_ = 0;
  std::deque<One> all_;  // `number` rises by one
};

}  // namespace pipit::js::store
