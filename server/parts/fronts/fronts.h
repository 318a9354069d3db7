// Fronts: opens and closes the Front of each account with `rooms`, and has what other threads need to know of them.
//
// One for each Broker. It outlives the reactors. Any thread, except where a function says otherwise.
#pragma once
#include <atomic>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "server/accounts/front_accounts.h"
#include "server/broker/interfaces/front_service.h"
#include "server/parts/history/origins.h"

namespace pipit {
class Reactor;
struct Account;
struct Broker;
}  // namespace pipit

namespace pipit::fronts {

class Front;

class Fronts final : public FrontService {
 public:
  // `add_parts` is called on the reactor of each new Front.
  Fronts(Broker& broker, std::function<void(Front&)> add_parts);
  ~Fronts() override;
  Fronts(const Fronts&) = delete;

  // Applies the current settings, by tasks on the reactors. Call it before the remotes of these settings start. Calls must
  // not overlap.
  void take_settings();
  // Prevents new fronts from opening. Open fronts close with their reactors.
  void stop() { has_stopped_ = true; }

  // [home_of()] Null: the account has none.
  Front* find(const Account& account) const;
  // Runs `task` on home_of(), with the result of find(). False: the server has stopped.
  bool post(const Account& account, std::function<void(Front*)> task) const;

  // FrontService
  Reactor& home_of(const Account& account) const override;
  void link_up(const Account& account, HubLink link) override;
  void link_down(const Account& account, uint64_t link_cid) override;
  std::vector<FrontStatus> statuses() const override;
  Origins& origins() override { return origins_; }

  // For Front.
  void set_status(FrontStatus status);
  void forget(const Account& account);

 private:
  struct Entry {
    Front* front = nullptr;
    FrontStatus status;
  };

  void open(const Account& account, FrontRole role);

  Broker& broker_;
  const std::function<void(Front&)> add_parts_;
  FrontAccounts wanted_;
  Origins origins_;
  std::atomic<bool> has_stopped_{false};
  mutable std::mutex mutex_;              // protects the members below
  std::map<std::string, Entry> entries_;  // by account
};

}  // namespace pipit::fronts
