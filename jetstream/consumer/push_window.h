// PushWindow: the flow control of a push consumer. Half of a window of bytes may be on its way before
// the client is asked to say how far it is; the whole window stops the consumer until it has. With
// each answer the window doubles. No I/O; one thread.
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
  // Messages of this size were sent.
  void sent(uint64_t bytes) {
    on_way_ += bytes;
    if (!asked_.empty() && on_way_ - asked_bytes_ >= window_) asked_bytes_ += bytes;
  }
  // Is the client to be asked?
  bool wants_answer() const { return asked_.empty() && on_way_ > window_ / 2; }
  void asked(std::string reply) {
    asked_ = std::move(reply);
    asked_bytes_ = on_way_;
  }
  // The question that was not answered yet; empty: none.
  const std::string& open_question() const { return asked_; }
  // False: it answers nothing that is still open.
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
