#include "server/parts/tokens/jwt/recent_refusals.h"

#include <utility>

namespace pipit::jwt {

std::optional<Error> RecentRefusals::find(const std::string& account, Clock::time_point now) {
  const std::lock_guard lock(mutex_);
  const auto found = all_.find(account);
  if (found == all_.end() || found->second.until <= now) return std::nullopt;
  return found->second.why;
}

void RecentRefusals::add(const std::string& account, Error why, Clock::time_point now) {
  const std::lock_guard lock(mutex_);
  if (all_.size() >= kMax)
    std::erase_if(all_, [now](const auto& one) { return one.second.until <= now; });
  // So many names are probably invented, and repeating a lookup is cheaper than remembering them
  // all.
  if (all_.size() >= kMax) all_.clear();
  all_.insert_or_assign(account, Refusal{std::move(why), now + kLasts});
}

void RecentRefusals::forget(const std::string& account) {
  const std::lock_guard lock(mutex_);
  all_.erase(account);
}

}  // namespace pipit::jwt
