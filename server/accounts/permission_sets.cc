#include "server/accounts/permission_sets.h"

#include <vector>

#include "server/buffers/memory/estimates.h"

namespace pipit {
namespace {

// Only equal permissions have the same key.
std::string key_of(const Permissions& permissions) {
  std::string key;
  for (const std::vector<std::string>* list :
       {&permissions.publish.allow, &permissions.publish.deny, &permissions.subscribe.allow,
        &permissions.subscribe.deny, &permissions.reply}) {
    for (const std::string& pattern : *list)
      key.append(std::to_string(pattern.size())).append(":").append(pattern);
    key += ';';
  }
  return key + std::to_string(permissions.max_responses) + ";" +
         std::to_string(permissions.responses_expire_ns) + ";" +
         std::to_string(permissions.max_consumers);
}

}  // namespace

std::shared_ptr<const PermissionSet> PermissionSets::get(const Permissions& permissions,
                                                         bool filters,
                                                         PermissionSet::Holder holder) {
  if (permissions == Permissions()) return nullptr;
  const std::string key = key_of(permissions) + (filters ? "f" : "") +
                          (holder == PermissionSet::Holder::anybody ? "a" : "");
  const std::lock_guard lock(mutex_);
  std::weak_ptr<const PermissionSet>& known = sets_[key];
  std::shared_ptr<const PermissionSet> set = known.lock();
  if (set == nullptr) {
    constexpr size_t kEntryBytes = 112;
    const auto made = std::make_shared<PermissionSet>(permissions, filters, holder);
    if (keeper_ != nullptr) made->charge_to(keeper_, kEntryBytes + string_bytes(key.size()));
    known = set = made;
  }
  if (sets_.size() > 2 * swept_ + 64) {
    std::erase_if(sets_, [](const auto& entry) { return entry.second.expired(); });
    swept_ = sets_.size();
  }
  return set;
}

std::shared_ptr<const PermissionSet> PermissionSets::for_client(
    std::shared_ptr<const PermissionSet> rights, const ClientNames* names, bool filters) {
  if (rights == nullptr) return rights;
  if (names != nullptr && rights->has_templates())
    return get(expand_names(rights->permissions(), *names), filters, rights->holder());
  return filters ? get(rights->permissions(), true, rights->holder()) : rights;
}

}  // namespace pipit
