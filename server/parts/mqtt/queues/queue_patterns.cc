#include "server/parts/mqtt/queues/queue_patterns.h"

#include <mutex>
#include <shared_mutex>

#include "protocol/subject.h"

namespace pipit::mqtt {

void QueuePatterns::add(Queue& queue, const std::string& pattern) {
  const auto [entry, is_new] = patterns_.try_emplace(pattern);
  Takers& takers = entry->second;
  if (is_new) {
    takers.pattern = entry->first;
    index_.add(pattern, &takers);
  }
  takers.queues.insert(&queue.first);
  queue.second.insert(&takers);
}

void QueuePatterns::remove(Queue& queue, Takers& takers) {
  const auto own = queue.second.find(&takers);
  if (own == queue.second.end()) return;
  queue.second.erase(own);
  if (!queue.second.contains(&takers)) takers.queues.erase(&queue.first);
  if (!takers.queues.empty()) return;
  index_.remove(takers.pattern, &takers);
  patterns_.erase(patterns_.find(takers.pattern));
}

void QueuePatterns::set(const std::string& queue, const Patterns& patterns) {
  const std::unique_lock lock(mutex_);
  const auto entry = queues_.try_emplace(queue).first;
  while (!entry->second.empty()) remove(*entry, **entry->second.begin());
  for (const std::string& pattern : patterns) add(*entry, pattern);
  if (patterns.empty()) queues_.erase(entry);
}

bool QueuePatterns::change(const std::string& queue, const Patterns& removed,
                           const Patterns& added) {
  const std::unique_lock lock(mutex_);
  const auto entry = queues_.find(queue);
  if (entry == queues_.end()) return false;
  for (const std::string& pattern : added) add(*entry, pattern);
  for (const std::string& pattern : removed)
    if (const auto found = patterns_.find(pattern); found != patterns_.end())
      remove(*entry, found->second);
  return true;
}

void QueuePatterns::find(std::string_view subject,
                         const std::function<void(const std::string& queue)>& visit) const {
  const std::shared_lock lock(mutex_);
  index_.find(subject, [&](const Takers& takers) {
    if (proto::matches(takers.pattern, subject))
      for (const std::string* const queue : takers.queues) visit(*queue);
    return false;
  });
}

}  // namespace pipit::mqtt
