#include "jetstream/config/damage_log.h"

#include <algorithm>
#include <utility>

namespace pipit::js {

void DamageLog::add(Entry entry) {
  const std::lock_guard lock(mutex_);
  auto replaced = std::ranges::find_if(
      entries_, [&](const Entry& each) { return each.kind == entry.kind && each.id == entry.id; });
  if (replaced != entries_.end())
    entry.messages += replaced->messages;
  else if (entries_.size() == kEntriesMost)
    replaced = std::ranges::min_element(
        entries_, {}, [](const Entry& each) { return each.kind == Kind::nameless; });
  if (replaced != entries_.end()) entries_.erase(replaced);
  entries_.push_back(std::move(entry));
}

std::vector<DamageLog::Entry> DamageLog::recent(int64_t now_ns, int64_t span_ns) {
  const std::lock_guard lock(mutex_);
  for (Entry& each : entries_)
    if (each.seen_ns == 0) each.seen_ns = now_ns;
  std::erase_if(entries_, [&](const Entry& each) {
    return each.kind != Kind::nameless && now_ns - each.seen_ns >= span_ns;
  });
  return entries_;
}

}  // namespace pipit::js
