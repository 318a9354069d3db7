// QueuePatterns: which of the MemoryQueues take a subject. A change costs the same however many patterns and queues there
// are. Any thread.
#pragma once
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "jetstream/consumer/filter_index.h"
#include "transport/platform/shared_mutex.h"

namespace pipit::mqtt {

class QueuePatterns {
 public:
  using Patterns = std::vector<std::string>;

  // A pattern that is named twice has to be removed twice. Without patterns, the queue is forgotten.
  void set(const std::string& queue, const Patterns& patterns);
  // Returns false, and changes nothing, if the queue is unknown.
  bool change(const std::string& queue, const Patterns& removed, const Patterns& added);
  // Calls `visit` with a lock held, once for each matching pattern of each queue.
  void find(std::string_view subject,
            const std::function<void(const std::string& queue)>& visit) const;

 private:
  struct Takers {
    std::string_view pattern;
    std::set<const std::string*> queues;
  };
  using Queue = std::pair<const std::string, std::multiset<Takers*>>;
  void add(Queue& queue, const std::string& pattern);
  void remove(Queue& queue, Takers& takers);

  mutable net::SharedMutex mutex_;  // guards the members below
  std::map<std::string, std::multiset<Takers*>> queues_;
  std::map<std::string, Takers, std::less<>> patterns_;
  js::FilterIndex<const Takers> index_;
};

}  // namespace pipit::mqtt
