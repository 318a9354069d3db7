// Retained: the latest retained message of each topic, for one account. Any thread.
//
// A publisher changes this before its message is routed, and a subscriber listens before it looks here. So a new
// subscriber gets a retained message here, as a live one, or both ways, but never not at all.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <shared_mutex>
#include <string>
#include <string_view>
#include <vector>

#include "server/buffers/held_message.h"

namespace pipit::mqtt {

struct RetainedMessage {
  HeldMessage held;
  uint8_t qos = 0;
};
using RetainedRef = std::shared_ptr<const RetainedMessage>;

class Retained {
 public:
  struct Limits {
    int64_t messages = 0, bytes = 0;
  };
  // In place of the former message of its subject. False: a limit is reached, and nothing was changed.
  bool set(std::string_view subject, std::string_view reply, std::string_view headers,
           std::string_view payload, uint8_t qos, const Limits& limits);
  // False: there was none.
  bool remove(std::string_view subject);
  // Those that match `pattern`, by subject.
  std::vector<RetainedRef> find(std::string_view pattern) const;

  size_t size() const;
  int64_t bytes() const;

 private:
  static int64_t weight(const RetainedMessage& message);

  mutable std::shared_mutex mutex_;
  std::map<std::string, RetainedRef, std::less<>> by_subject_;
  int64_t bytes_ = 0;
};

}  // namespace pipit::mqtt
