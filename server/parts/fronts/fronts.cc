#include "server/parts/fronts/fronts.h"

#include <functional>
#include <mutex>
#include <utility>
#include <vector>

#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/parts/fronts/front.h"

namespace pipit::fronts {

Fronts::Fronts(Broker& broker, std::function<void(Front&)> add_parts)
    : broker_(broker), add_parts_(std::move(add_parts)) {
  broker_.fronts = this;
}

Fronts::~Fronts() { broker_.fronts = nullptr; }

void Fronts::take_settings() {
  const FrontAccounts before = std::exchange(wanted_, front_accounts(broker_.settings()->options));
  const auto is_in = [](const FrontAccounts& accounts, const auto& entry) {
    const auto found = accounts.find(entry.first);
    return found != accounts.end() && found->second == entry.second;
  };
  for (const auto& entry : before)
    if (!is_in(wanted_, entry))
      post(broker_.accounts.get(entry.first), [](Front* front) {
        if (front != nullptr) front->close(proto::CloseReason::client_closed);
      });
  for (const auto& entry : wanted_) {
    if (is_in(before, entry)) continue;
    const Account& account = broker_.accounts.get(entry.first);
    post(account, [this, &account, role = entry.second](Front*) { open(account, role); });
  }
}

void Fronts::open(const Account& account, FrontRole role) {
  if (has_stopped_) return;
  Front& front = Front::open(*this, home_of(account), account, role == FrontRole::hub);
  {
    const std::lock_guard lock(mutex_);
    entries_[account.name] = {&front, {account.name, front.name()}};
  }
  add_parts_(front);
  front.start();
}

Reactor& Fronts::home_of(const Account& account) const {
  return *broker_.reactors[account.index % broker_.reactors.size()];
}

Front* Fronts::find(const Account& account) const {
  const std::lock_guard lock(mutex_);
  const auto found = entries_.find(account.name);
  return found == entries_.end() ? nullptr : found->second.front;
}

bool Fronts::post(const Account& account, std::function<void(Front*)> task) const {
  return home_of(account).mailbox().post(
      [this, &account, task = std::move(task)] { task(find(account)); });
}

void Fronts::link_up(const Account& account, HubLink link) {
  if (Front* const front = find(account)) front->link_up(std::move(link));
}

// The front may have the link of a later remote by then, and checks that.
void Fronts::link_down(const Account& account, uint64_t link_cid) {
  post(account, [link_cid](Front* front) {
    if (front != nullptr) front->link_down(link_cid);
  });
}

std::vector<FrontStatus> Fronts::statuses() const {
  const std::lock_guard lock(mutex_);
  std::vector<FrontStatus> all;
  all.reserve(entries_.size());
  for (const auto& [account, entry] : entries_) all.push_back(entry.status);
  return all;
}

void Fronts::set_status(FrontStatus status) {
  const std::lock_guard lock(mutex_);
  if (const auto found = entries_.find(status.account); found != entries_.end())
    found->second.status = std::move(status);
}

void Fronts::forget(const Account& account) {
  const std::lock_guard lock(mutex_);
  entries_.erase(account.name);
}

}  // namespace pipit::fronts
