// Retained: the latest retained message of each topic, for one account. Any thread.
//
// A publisher updates this before its message is routed, and a subscriber subscribes before it
// searches here. So a new subscriber always receives a retained message: from here, live, or both.
//
// Expired messages are deleted. Under memory_limit, deleting a message, or replacing it by one that is no larger, always works.
#pragma once
#include <atomic>
#include <cstddef>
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
#include "server/buffers/memory/ledger.h"
#include "transport/platform/shared_mutex.h"

namespace pipit::mqtt {

struct RetainedMessage {
  HeldMessage held;
  int64_t expires_ms = 0;  // Unix time; 0: never
  uint8_t qos = 0;
  bool is_exempt = false;                        // see Retained::Limits
  mutable std::atomic<bool> is_outdated{false};  // it was replaced or deleted
};
using RetainedRef = std::shared_ptr<const RetainedMessage>;

class Retained {
 public:
  // Selects the `memory_limit` check that a message must pass.
  enum class Memory : uint8_t {
    // A looser check, so that a restart with the same limit loads all acknowledged messages.
    usual,
    stored,
    granted,  // none: it has passed refusal(), or is one of the few messages of the server itself
  };
  struct Limits {
    int64_t messages = 0, bytes = 0;
    Memory memory = Memory::usual;
    bool is_exempt = false;  // the message does not count against the limits of later messages
    bool is_older = false;   // keep the subject's existing message, if it has one
  };
  enum class Kept : uint8_t {
    yes,
    refused,    // one of the Limits is reached
    no_memory,  // `memory_limit` leaves no room
  };
  explicit Retained(std::shared_ptr<MemoryOwner> owner)
      : charge_(std::move(owner), MemoryKind::mqtt, 4096) {}

  // Replaces the subject's retained message. If the new one is rejected, the old one remains.
  Kept set(std::string_view subject, std::string_view reply, std::string_view headers,
           std::string_view payload, uint8_t qos, const Limits& limits);
  // Why set() would return no_memory now, as MemoryOwner::refuse() says it; empty: it would not.
  std::string refusal(std::string_view subject, const proto::Message& message,
                      const Limits& limits) const;
  // Returns false if the subject had no retained message.
  bool remove(std::string_view subject);
  // Removes up to `most` messages that have expired by this Unix time, and returns their subjects.
  std::vector<std::string> remove_expired(int64_t now_ms, size_t most);
  // Returns the messages that match `pattern`, sorted by subject.
  std::vector<RetainedRef> find(std::string_view pattern) const;
  // An incremental find(): appends matches to `found`, starting at the subject `from`, which is
  // initially empty. Each examined subject decrements `looks`. Returns true and clears `from` when
  // the search has ended. Requires: looks > 0.
  bool find_some(std::string_view pattern, std::string& from, size_t& looks,
                 std::vector<RetainedRef>& found) const;

  size_t size() const;
  bool has_client_messages() const;
  int64_t bytes() const;

 private:
  using BySubject = std::map<std::string, RetainedRef, std::less<>>;

  static int64_t weight(const RetainedMessage& message);
  struct Growth {
    Kept kept = Kept::yes;
    int64_t counted = 0, memory = 0;  // for Limits::bytes, and in the budget; may be negative
    uint64_t asked = 0;               // of the owner
  };
  Growth check(std::string_view subject, size_t slab_bytes, const Limits& limits) const;
  void count_exempt(const RetainedMessage& message, int64_t sign);
  void erase(BySubject::iterator entry);

  mutable net::SharedMutex mutex_;
  BySubject by_subject_;
  std::set<std::pair<int64_t, std::string_view>>
      by_expiry_;                                   // the views are of keys of by_subject_
  int64_t bytes_ = 0;                               // as Limits counts them
  int64_t exempt_messages_ = 0, exempt_bytes_ = 0;  // parts of size() and bytes()
  MemoryCharge charge_;
};

}  // namespace pipit::mqtt
