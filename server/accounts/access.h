// Access holds one connection's permissions, and the received requests that it may reply to. An
// endpoint without an Access may do everything. One thread.
//
// A publish is checked by the reactor's PermissionCache, and a subscription has to lie within an allowed pattern. A
// delivery is checked only for subscriptions that overlap with denied subjects.
#pragma once
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "server/accounts/permission_cache.h"
#include "server/accounts/permission_set.h"
#include "server/accounts/response_permissions.h"

namespace pipit {

class Access {
 public:
  static constexpr size_t kMaxRequests = ResponsePermissions::kMaxRequests;

  explicit Access(std::shared_ptr<const PermissionSet> rights) : rights_(std::move(rights)) {}

  const PermissionSet& rights() const { return *rights_; }
  const std::shared_ptr<const PermissionSet>& shared_rights() const { return rights_; }
  // Replaces the permissions. The client can still reply to earlier requests if the permissions
  // allow that.
  void change(std::shared_ptr<const PermissionSet> rights);

  // Call it exactly once per publish, because it counts replies.
  bool may_publish(std::string_view subject, PermissionCache& verdicts, int64_t now_ns) {
    return verdicts.allowed(*rights_, subject) ||
           (!requests_.empty() && requests_.take(subject, now_ns));
  }
  // True if `allow_responses` still permits a reply to `subject`. Counts nothing.
  bool may_answer(std::string_view subject, int64_t now_ns) const {
    return !requests_.empty() && requests_.has(subject, now_ns);
  }
  // True if the client may read every inbox that differs from `subject` only in its last token. A client's requests all use the
  // same such prefix, so only the first one searches the rules.
  bool reads_inboxes_like(std::string_view subject) const;
  // Records the delivery of a request with the reply subject `reply`.
  void delivered(std::string_view reply, PermissionCache& verdicts, int64_t now_ns) {
    if (rights_->max_responses() != 0 && !verdicts.allowed(*rights_, reply))
      requests_.add(reply, *rights_, now_ns);
  }

 private:
  std::shared_ptr<const PermissionSet> rights_;
  ResponsePermissions requests_;
  mutable std::string inbox_prefix_;  // the last one for which reads_inboxes_like() was true
};

}  // namespace pipit
