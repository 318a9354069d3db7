// SessionAccess: what a session remembers of its user's permissions while the client is offline. Most sessions need little of
// it, so the strings and lists are allocated on demand. Only the holder of the session uses it.
#pragma once
#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/accounts/permission_set.h"
#include "server/accounts/way_in.h"

namespace pipit::mqtt {

// The latest login of a client whose permissions come from the configuration.
struct ConfiguredLogin {
  std::string user;  // empty: the client was anonymous
  WayIn way = kMqttTcp;
  bool operator==(const ConfiguredLogin&) const = default;
};

class SessionAccess {
 public:
  // Returns nullopt if the permissions came from a token or callback.
  std::optional<ConfiguredLogin> login() const {
    if (!way_) return std::nullopt;
    return ConfiguredLogin{details_ ? details_->user : std::string(), *way_};
  }
  void set_login(const std::optional<ConfiguredLogin>& login) {
    way_.reset();
    if (!login) return;
    way_ = login->way;
    if (details_ || !login->user.empty()) details().user = login->user;
  }

  // The identity of an owner (user_identity.h, claimant.h). Empty: it had none, or the record has none.
  std::string_view identity() const { return details_ ? details_->identity : std::string_view(); }
  void set_identity(std::string_view identity) {
    if (details_ || !identity.empty()) details().identity = identity;
  }

  // With `filter_subscriptions`, the patterns that the user may read. The queue takes only these, so that other messages do
  // not use up its limit. Empty: all.
  std::span<const std::string> readable() const {
    return details_ ? details_->readable : std::span<const std::string>();
  }
  // Returns whether they have changed.
  bool set_readable(std::vector<std::string> patterns) {
    if (!details_ && patterns.empty()) return false;
    details().readable.swap(patterns);
    return details_->readable != patterns;
  }

  // For shared subscriptions. Null: the session has none, or may read everything.
  std::shared_ptr<const PermissionSet> group_permissions() const {
    return details_ ? details_->group_permissions : nullptr;
  }
  void set_group_permissions(std::shared_ptr<const PermissionSet> permissions) {
    if (details_ || permissions) details().group_permissions = std::move(permissions);
  }

  // The allocated bytes, without the patterns and the shared permissions.
  size_t extra_bytes() const {
    return details_ ? sizeof(Details) + details_->user.size() + details_->identity.size() : 0;
  }

 private:
  struct Details {
    std::string user, identity;
    std::vector<std::string> readable;
    std::shared_ptr<const PermissionSet> group_permissions;
  };
  Details& details() {
    if (!details_) details_ = std::make_unique<Details>();
    return *details_;
  }

  std::unique_ptr<Details> details_;
  std::optional<WayIn> way_;
};

}  // namespace pipit::mqtt
