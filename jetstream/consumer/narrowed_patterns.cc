#include "jetstream/consumer/narrowed_patterns.h"

#include <iterator>

#include "protocol/subject.h"

namespace pipit::js {

NarrowedPatterns::Difference NarrowedPatterns::change(const std::optional<Patterns>& removed,
                                                      const Patterns& added) {
  const std::lock_guard lock(mutex_);
  Difference difference;
  if (!removed)
    for (auto& [pattern, count] : counts_) count = 0;
  for (const std::string& pattern : added) {
    const auto [entry, is_new] = counts_.try_emplace(pattern);
    ++entry->second;
    if (!is_new) continue;
    index_.add(pattern, &entry->first);
    difference.added.push_back(pattern);
  }
  const auto erase = [&](auto entry) {
    index_.remove(entry->first, &entry->first);
    difference.removed.push_back(entry->first);
    return counts_.erase(entry);
  };
  if (!removed) {
    for (auto entry = counts_.begin(); entry != counts_.end();)
      entry = entry->second == 0 ? erase(entry) : std::next(entry);
    return difference;
  }
  for (const std::string& pattern : *removed)
    if (const auto entry = counts_.find(pattern); entry != counts_.end() && --entry->second == 0)
      erase(entry);
  return difference;
}

NarrowedPatterns::Patterns NarrowedPatterns::list(size_t most) const {
  const std::lock_guard lock(mutex_);
  Patterns patterns;
  if (counts_.size() > most) return patterns;
  patterns.reserve(counts_.size());
  for (const auto& [pattern, count] : counts_) patterns.push_back(pattern);
  return patterns;
}

bool NarrowedPatterns::takes(std::string_view subject) const {
  const std::lock_guard lock(mutex_);
  return index_.find(
      subject, [subject](const std::string& pattern) { return proto::matches(pattern, subject); });
}

}  // namespace pipit::js
