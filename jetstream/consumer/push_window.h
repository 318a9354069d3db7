// PushWindow: the flow control of a push consumer. When half a window of bytes is in flight, the
// consumer sends a flow control request. A full window stops it until the client replies. Each
// reply doubles the window. No I/O; one thread.
#pragma once
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace pipit::js {

class PushWindow {
 public:
  bool is_open() const { return on_way_ <= window_; }
  // Records that a message of this size was sent.
  void sent(uint64_t bytes) {
    on_way_ += bytes;
    if (!asked_.empty() && on_way_ - asked_bytes_ >= window_) asked_bytes_ += bytes;
  }
  // True if a flow control request is due.
  bool wants_answer() const { return asked_.empty() && on_way_ > window_ / 2; }
  void asked(std::string reply) {
    asked_ = std::move(reply);
    asked_bytes_ = on_way_;
  }
  // The reply subject of the unanswered request; empty: none.
  const std::string& open_question() const { return asked_; }
  // Returns false if `reply` does not belong to the unanswered request.
  bool answered(std::string_view reply) {
    if (asked_.empty() || reply != asked_) return false;
    window_ = std::min(2 * window_, kMost);
    on_way_ -= std::min(on_way_, asked_bytes_);
    asked_.clear();
    return true;
  }
  void reset() { *this = {}; }

 private:
  static constexpr uint64_t kMost = 32u << 20;
  uint64_t window_ = kMost / 16, on_way_ = 0, asked_bytes_ = 0;
  std::string asked_;
};

}  // namespace pipit::js
