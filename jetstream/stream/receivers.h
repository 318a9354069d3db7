// Receivers: the streams of one account that receive dead letters, by the entries of their key pipit.dead_letters_of.
// Any thread.
#pragma once
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "jetstream/consumer/letter_order.h"
#include "jetstream/setup/consumer_setup.h"
#include "jetstream/setup/stream_setup.h"

namespace pipit::js {

class Receivers {
 public:
  // The names of streams whose consumers may now have a different dead-letter stream.
  using Origins = std::set<std::string>;

  // Returns an error text if another dead-letter stream already lists one of these origins, or if
  // they form a cycle; otherwise an empty string.
  std::string find_conflict(const StreamConfig& config) const;
  // Call it for every new or updated stream. A stream with a conflict receives no dead letters.
  Origins put(const SetupRef& stream);
  Origins remove(std::string_view name);
  DeadLetterStreams find(const StreamSetup& stream, const ConsumerSetup& consumer) const;
  // Returns the dead-letter streams that list this stream, or one of its consumers.
  std::vector<SetupRef> of(const std::string& origin) const;

 private:
  // Call these two functions with the lock held.
  std::string conflict_of(const StreamConfig& config) const;
  Origins erase(std::string_view name);

  mutable std::mutex mutex_;
  std::map<std::string, SetupRef, std::less<>> by_entry_;
  std::map<std::string, Origins, std::less<>> origins_;  // by dead-letter stream
};

}  // namespace pipit::js
