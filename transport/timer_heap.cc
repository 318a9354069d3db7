#include "transport/timer_heap.h"

#include <algorithm>

namespace pipit::net {
namespace {

constexpr int64_t kSpanUnitNs = 1'000'000;

}  // namespace

void TimerHeap::arm(Timer& timer, int64_t deadline_ns) {
  if (timer.is_for_peer_ != 0) cancel(timer);
  timer.is_for_peer_ = 0;
  plain_.set(timer, std::max(deadline_ns, earliest_ns_));
}

void TimerHeap::arm_for_peer(Timer& timer, int64_t deadline_ns, int64_t span_ns) {
  if (timer.is_for_peer_ == 0) cancel(timer);
  timer.is_for_peer_ = 1;
  timer.span_ms_ = std::clamp<int64_t>(span_ns / kSpanUnitNs, 0, INT32_MAX) & INT32_MAX;
  for_peers_.set(timer, std::max(deadline_ns, earliest_ns_));
}

void TimerHeap::cancel(Timer& timer) {
  if (timer.armed()) (timer.is_for_peer_ != 0 ? for_peers_ : plain_).remove(timer);
}

void TimerHeap::run(int64_t now_ns) {
  // A timer that arms itself for "now" again must wait for the next run, or this one never ends.
  earliest_ns_ = now_ns + 1;
  while (Timer* const due = plain_.first_due(now_ns)) {
    plain_.remove(*due);
    due->on_timer(now_ns);  // may destroy `due`
  }
  earliest_ns_ = INT64_MIN;
}

void TimerHeap::run_for_peers(int64_t heard_ns, int64_t now_ns, const Extend& extend) {
  earliest_ns_ = now_ns + 1;
  while (Timer* const due = for_peers_.first_due(heard_ns)) {
    if (due->span_ms_ != 0) {
      for_peers_.set(*due, extend(due->deadline_ns_, due->span_ms_ * kSpanUnitNs));
      due->span_ms_ = 0;
    } else {
      for_peers_.remove(*due);
      due->on_timer(now_ns);  // may destroy `due`
    }
  }
  earliest_ns_ = INT64_MIN;
}

void TimerHeap::Queue::set(Timer& timer, int64_t deadline_ns) {
  if (!timer.armed()) {
    timer.deadline_ns_ = deadline_ns;
    timer.index_ = static_cast<uint32_t>(heap_.size());
    heap_.push_back(&timer);
    sift_up(timer.index_);
    return;
  }
  bool sooner = deadline_ns < timer.deadline_ns_;
  timer.deadline_ns_ = deadline_ns;
  if (sooner) {
    sift_up(timer.index_);
  } else {
    sift_down(timer.index_);
  }
}

void TimerHeap::Queue::remove(Timer& timer) {
  uint32_t hole = timer.index_;
  timer.index_ = Timer::kNone;
  Timer* last = heap_.back();
  heap_.pop_back();
  if (last == &timer) return;
  // The last one fills the hole; it may be due sooner than the hole's parent or later than its
  // children, never both.
  place(hole, last);
  sift_up(hole);
  sift_down(last->index_);
}

void TimerHeap::Queue::sift_up(uint32_t i) {
  Timer* moving = heap_[i];
  while (i > 0) {
    uint32_t parent = (i - 1) / 2;
    if (heap_[parent]->deadline_ns_ <= moving->deadline_ns_) break;
    place(i, heap_[parent]);
    i = parent;
  }
  place(i, moving);
}

void TimerHeap::Queue::sift_down(uint32_t i) {
  Timer* moving = heap_[i];
  auto size = static_cast<uint32_t>(heap_.size());
  for (;;) {
    uint32_t child = 2 * i + 1;
    if (child >= size) break;
    if (child + 1 < size && heap_[child + 1]->deadline_ns_ < heap_[child]->deadline_ns_) ++child;
    if (moving->deadline_ns_ <= heap_[child]->deadline_ns_) break;
    place(i, heap_[child]);
    i = child;
  }
  place(i, moving);
}

void TimerHeap::Queue::place(uint32_t i, Timer* t) {
  heap_[i] = t;
  t->index_ = i;
}

}  // namespace pipit::net
