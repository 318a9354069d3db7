// PermissionSets shares one PermissionSet among all users with the same permissions, for as long as
// it is in use.
#pragma once
#include <memory>
#include <mutex>
#include <string>
#include <unordered_map>
#include <utility>

#include "pipit/options.h"
#include "server/accounts/permission_set.h"
#include "server/accounts/permission_template.h"

namespace pipit {

class PermissionSets {
 public:
  // `keeper`: see PermissionSet::charge_to(); null: their memory is not counted.
  explicit PermissionSets(std::shared_ptr<MemoryOwner> keeper = nullptr)
      : keeper_(std::move(keeper)) {}

  // [any thread] Null for permissions that limit nothing. PermissionSet says which ones are valid.
  std::shared_ptr<const PermissionSet> get(
      const Permissions& permissions, bool filters = false,
      PermissionSet::Holder holder = PermissionSet::Holder::client);
  // [any thread] Specializes `rights` for one client. With `names`, it expands their templates;
  // pass null for permissions that do not come from the configuration. `filters`: see
  // PermissionSet.
  std::shared_ptr<const PermissionSet> for_client(std::shared_ptr<const PermissionSet> rights,
                                                  const ClientNames* names, bool filters = false);

 private:
  const std::shared_ptr<MemoryOwner> keeper_;
  std::mutex mutex_;
  std::unordered_map<std::string, std::weak_ptr<const PermissionSet>> sets_;
  size_t swept_ = 0;  // size after the last removal of unused sets
};

}  // namespace pipit
