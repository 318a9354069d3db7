// KeysInUse tracks the keys of one key set that have admitted connections, so that these can be closed when the provider
// withdraws a key. One thread, except for reading UsedKey::is_withdrawn.
#pragma once
#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "server/parts/tokens/openid/token_keys.h"

namespace pipit::openid {

struct UsedKey {
  explicit UsedKey(TokenKey used) : key(std::move(used)) {}
  // A key that only gets another id stays valid.
  bool is(const TokenKey& other) const {
    return key.algorithm == other.algorithm && key.first == other.first &&
           key.second == other.second;
  }

  const TokenKey key;
  std::atomic<bool> is_withdrawn{false};
};

class KeysInUse {
 public:
  std::shared_ptr<const UsedKey> use(const TokenKey& key) {
    for (const auto& each : used_)
      if (each->is(key)) return each;
    return used_.emplace_back(std::make_shared<UsedKey>(key));
  }
  // Marks the keys that `current` lacks. Returns whether there was one.
  bool withdraw_all_but(const std::vector<TokenKey>& current) {
    for (const auto& each : used_)
      each->is_withdrawn =
          std::ranges::none_of(current, [&each](const TokenKey& key) { return each->is(key); });
    return std::erase_if(used_, [](const auto& each) { return each->is_withdrawn.load(); }) > 0;
  }

 private:
  std::vector<std::shared_ptr<UsedKey>> used_;
};

}  // namespace pipit::openid
