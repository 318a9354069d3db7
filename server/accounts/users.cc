#include "server/accounts/users.h"

#include <algorithm>
#include <bit>
#include <functional>
#include <span>

namespace pipit {

bool is_connection_type(std::string_view name) {
  const std::span<const WayRules> all = all_way_rules();
  return !name.empty() && std::ranges::find(all, name, &WayRules::connection_type) != all.end();
}

bool connection_allowed(const std::vector<std::string>& types, WayIn way) {
  return types.empty() || std::ranges::find(types, rules_of(way).connection_type) != types.end();
}

Users::Users(const std::vector<User>& users) : users_(users.data()) {
  if (users.empty()) return;
  places_.assign(std::bit_ceil(users.size() * 3 / 2 + 1), kFree);
  for (const User& user : users) {
    uint32_t& place = places_[slot_of(login_name(user))];
    if (place == kFree) place = static_cast<uint32_t>(&user - users_);
    has_keys_ = has_keys_ || !user.nkey.empty();
    limit_rates_ = limit_rates_ || user.max_msgs_per_second > 0 || user.max_bytes_per_second > 0;
  }
}

// The hash table slot that holds this user, or the free slot where it belongs.
size_t Users::slot_of(std::string_view name) const {
  const size_t mask = places_.size() - 1;
  size_t slot = std::hash<std::string_view>()(name) & mask;
  while (places_[slot] != kFree && login_name(users_[places_[slot]]) != name)
    slot = (slot + 1) & mask;
  return slot;
}

const User* Users::find_login(std::string_view name) const {
  if (places_.empty()) return nullptr;
  const uint32_t place = places_[slot_of(name)];
  return place == kFree ? nullptr : &users_[place];
}

}  // namespace pipit
