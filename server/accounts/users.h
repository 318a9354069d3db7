// Users indexes the configured users by login name. Immutable; a reload creates a new one.
//
// A configuration may have 100,000 users, of whom few are connected. So names and passwords are stored once, in the
// options, a login searches an index of hashes, and permissions are built when a user logs in.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/options.h"
#include "server/accounts/way_in.h"

namespace pipit {

// The no_auth_user where only the system account has users.
inline constexpr std::string_view kGlobalUser = "nats-global";

// The user's public key if it has one, and otherwise its name.
inline const std::string& login_name(const User& user) {
  return user.nkey.empty() ? user.name : user.nkey;
}

class Users {
 public:
  Users() = default;
  // `users` must outlive this object and must not move. Among users with the same login_name(),
  // lookups find the first.
  explicit Users(const std::vector<User>& users);

  bool empty() const { return places_.empty(); }
  bool has_keys() const { return has_keys_; }
  // Whether any user has its own limits for publishing.
  bool limit_rates() const { return limit_rates_; }
  // Finds a user by name or by public key.
  const User* find(std::string_view name) const {
    const User* const user = find_login(name);
    return user != nullptr && user->nkey.empty() ? user : nullptr;
  }
  const User* find_key(std::string_view nkey) const {
    const User* const user = find_login(nkey);
    return user != nullptr && !user->nkey.empty() ? user : nullptr;
  }
  const User* find_login(std::string_view name) const;

 private:
  static constexpr uint32_t kFree = UINT32_MAX;
  size_t slot_of(std::string_view name) const;

  const User* users_ = nullptr;
  // A hash table of indexes into `users`, with linear probing. There may be 100,000 users, so it
  // copies none of their data.
  std::vector<uint32_t> places_;
  bool has_keys_ = false;
  bool limit_rates_ = false;
};

// The names of connection types that nats-server knows, in capitals.
bool is_connection_type(std::string_view name);
// Whether `types` (in capitals) allows `way`. An empty list allows every way; unknown names allow none.
bool connection_allowed(const std::vector<std::string>& types, WayIn way);
inline bool may_use(const User& user, WayIn way) {
  return connection_allowed(user.connection_types, way);
}

}  // namespace pipit
