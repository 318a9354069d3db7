// AccountService handles the server's own messaging in one account: it receives requests, replies,
// and publishes events. It runs on reactor 0. There may be 10,000 instances, most of them idle.
#pragma once
#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/accounts/account.h"

namespace pipit {

class Reactor;
class ServerSubscriber;

// A request that owns copies of its strings.
struct SystemRequest {
  std::string reply, body;
  uint64_t from = 0;  // the requester's cid
};

class AccountService {
 public:
  // Call it on the reactor, or before the reactor runs. `subscriber` becomes null when the reactor
  // closes.
  AccountService(Reactor& reactor, ServerSubscriber* const& subscriber, Account& account)
      : reactor_(reactor), subscriber_(subscriber), account_(account) {}
  AccountService(const AccountService&) = delete;

  const Account& account() const { return account_; }
  // Subscribes the server to `subject`, which must be a static string. One call per subject is
  // enough.
  void listen(std::string_view subject);
  // Undoes all calls of listen().
  void stop_listening();
  // Does nothing once the reactor is closing. Do not call it during a delivery.
  void publish(std::string_view subject, std::string_view payload) {
    publish_in(account_, subject, payload);
  }
  void publish_in(Account& account, std::string_view subject, std::string_view payload);
  bool has_interest(std::string_view subject);
  // [any thread] How many subscriptions it has.
  size_t subscriptions() const { return subscriptions_.load(std::memory_order_relaxed); }

 private:
  Reactor& reactor_;
  ServerSubscriber* const& subscriber_;
  Account& account_;
  std::vector<std::string_view> heard_;
  std::atomic<size_t> subscriptions_{0};  // the size of heard_
};

}  // namespace pipit
