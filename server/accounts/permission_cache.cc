#include "server/accounts/permission_cache.h"

namespace pipit {

bool PermissionCache::find(const PermissionSet& rights, std::string_view subject) {
  if (subject.size() > sizeof(Entry::text) || entries_ == nullptr) [[unlikely]]
    return missed(rights, subject);
  const size_t at = place_of(rights, subject);
  for (const Entry* entry : {&entries_[at], &entries_[at ^ 1]}) {
    if (!entry->is_for(rights, subject)) continue;
    last_ = entry;
    return entry->allowed;
  }
  return missed(rights, subject);
}

bool PermissionCache::missed(const PermissionSet& rights, std::string_view subject) {
  const bool allowed = rights.may_publish(subject);
  if (subject.size() > sizeof(Entry::text)) return allowed;
  if (entries_ == nullptr) {
    entries_.reset(static_cast<Entry*>(std::calloc(kEntries, sizeof(Entry))));
    if (entries_ == nullptr) return allowed;
  }
  const size_t at = place_of(rights, subject);
  Entry& entry = entries_[at];
  entries_[at ^ 1] = entry;  // evicts the older entry
  entry.rights = rights.number();
  entry.size = static_cast<uint8_t>(subject.size());
  entry.allowed = allowed;
  std::memcpy(entry.text, subject.data(), subject.size());
  return allowed;
}

}  // namespace pipit
