#include "server/parts/tokens/openid/withdrawn_keys.h"

#include <algorithm>
#include <utility>

namespace pipit::openid {

void WithdrawnKeys::update(std::vector<TokenKey> current, int64_t now_ns) {
  const std::lock_guard lock(mutex_);
  const auto is_current = [&current](const TokenKey& key) {
    return std::ranges::find(current, key) != current.end();
  };
  std::erase_if(withdrawn_, [&](const Entry& each) { return is_current(each.key); });
  for (TokenKey& key : current_) {
    if (is_current(key)) continue;
    if (withdrawn_.size() == kMaxKeys) withdrawn_.erase(withdrawn_.begin());
    withdrawn_.push_back({std::move(key), now_ns});
  }
  current_ = std::move(current);
}

bool WithdrawnKeys::have_signed(const OpenIdToken& token, int64_t now_ns) const {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(withdrawn_, [&](const Entry& each) {
    return now_ns - each.withdrawn_ns < kRememberedNs && has_signed(each.key, token);
  });
}

}  // namespace pipit::openid
