// AccountService: where the server itself takes part in the traffic of one account: it hears requests and
// answers them, and publishes events. On reactor 0. There may be 10,000, most of which nobody ever knocks at.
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

// A request, as it came; the texts are its own.
struct SystemRequest {
  std::string reply, body;
  uint64_t from = 0;  // the cid of who asks
};

class AccountService {
 public:
  // On the reactor, or before that runs. `subscriber` becomes null when that closes.
  AccountService(Reactor& reactor, ServerSubscriber* const& subscriber, Account& account)
      : reactor_(reactor), subscriber_(subscriber), account_(account) {}
  AccountService(const AccountService&) = delete;

  const Account& account() const { return account_; }
  // The subscriber hears what is published to `subject`, a static text, from now on. Once is enough.
  void listen(std::string_view subject);
  // Undoes all calls of listen().
  void stop_listening();
  // Nothing, once the reactor closes. Not inside a delivery.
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
  std::atomic<size_t> subscriptions_{0};  // as many as heard_
};

}  // namespace pipit
