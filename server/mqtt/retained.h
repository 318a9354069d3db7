// Retained: the latest retained message of each topic, for one account. Any thread.
//
// A publisher changes this before its message is routed, and a subscriber listens before it looks here. So a new
// subscriber gets a retained message here, as a live one, or both ways, but never not at all.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/buffers/held_message.h"
#include "server/mqtt/memory_share.h"
#include "transport/platform/shared_mutex.h"

namespace pipit::mqtt {

struct RetainedMessage {
  HeldMessage held;
  int64_t expires_ms = 0;  // Unix time; 0: never
  uint8_t qos = 0;
};
using RetainedRef = std::shared_ptr<const RetainedMessage>;

class Retained {
 public:
  struct Limits {
    int64_t messages = 0, bytes = 0;
    bool is_own =
        false;  // one of the few messages of the server itself, for which there is always room
  };
  enum class Kept : uint8_t {
    yes,
    refused,    // one of the Limits is reached
    no_memory,  // its share of `memory_limit` is
  };
  explicit Retained(MemoryShare& share) : charge_(share) {}

  // In place of the former message of its subject, which stays if this one is not kept.
  Kept set(std::string_view subject, std::string_view reply, std::string_view headers,
           std::string_view payload, uint8_t qos, const Limits& limits);
  // False: there was none.
  bool remove(std::string_view subject);
  // Removes up to `most` messages that have expired by this Unix time, and returns their subjects.
  std::vector<std::string> remove_expired(int64_t now_ms, size_t most);
  // Those that match `pattern`, by subject.
  std::vector<RetainedRef> find(std::string_view pattern) const;

  size_t size() const;
  int64_t bytes() const;

 private:
  using BySubject = std::map<std::string, RetainedRef, std::less<>>;

  static int64_t weight(const RetainedMessage& message);
  void erase(BySubject::iterator entry);

  mutable net::SharedMutex mutex_;
  BySubject by_subject_;
  std::set<std::pair<int64_t, std::string_view>>
      by_expiry_;      // the views are of keys of by_subject_
  int64_t bytes_ = 0;  // as Limits counts them
  MemoryShare::Charge charge_;
};

}  // namespace pipit::mqtt
