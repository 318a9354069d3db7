#include "jetstream/config/stored_streams.h"

#include "jetstream/config/stores.h"

namespace pipit::js {

StoredStreams::List StoredStreams::of(const std::string& account) {
  const std::lock_guard lock(mutex_);
  if (asked_.empty() || asked_.contains(account)) {
    by_account_.clear();
    for (const auto& [id, name] : store_.streams())
      if (!internal_.contains(id))
        by_account_[std::string(read_stored_name(name).account)].emplace_back(id, name);
  }
  asked_.insert(account);
  List streams = std::exchange(by_account_[account], {});
  by_account_.erase(account);
  for (const auto& without_account : by_account_[{}]) streams.push_back(without_account);
  return streams;
}

}  // namespace pipit::js
