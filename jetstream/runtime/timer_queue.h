// TimerQueue: objects in the order of their deadlines. It reads no clock; the user chooses one, on which 0 means "never".
//
// T has a member `int64_t due_ns_ = 0`, which only the queue uses. Take an object out before it is destroyed. Not thread-safe.
#pragma once
#include <cstdint>
#include <set>
#include <utility>

namespace pipit::js {

template <class T>
class TimerQueue {
 public:
  // Replaces the deadline of `object`; 0 takes it out of the queue.
  void set(T& object, int64_t at_ns) {
    const int64_t before_ns = std::exchange(object.due_ns_, at_ns);
    if (before_ns == at_ns) return;
    if (before_ns != 0) entries_.erase({before_ns, &object});
    if (at_ns != 0) entries_.emplace(at_ns, &object);
  }
  // As set(), but keeps a deadline that is earlier. False: nothing has changed.
  bool bring_forward(T& object, int64_t at_ns) {
    if (at_ns == 0 || (object.due_ns_ != 0 && object.due_ns_ <= at_ns)) return false;
    set(object, at_ns);
    return true;
  }
  // Takes out the object with the earliest deadline. Null: none is due at `now_ns`.
  T* pop_due(int64_t now_ns) {
    if (entries_.empty() || next_ns() > now_ns) return nullptr;
    T* const object = entries_.begin()->second;
    set(*object, 0);
    return object;
  }
  int64_t next_ns() const { return entries_.empty() ? 0 : entries_.begin()->first; }

 private:
  std::set<std::pair<int64_t, T*>> entries_;
};

}  // namespace pipit::js
