// HubAccounts: fills the directory of a `full` or `cache` resolver with the JWTs that a hub has. It sends the requests that
// claims_requests.h lists, in the system account, which a leaf link joins to that of the hub.
//
// Several servers may answer, and some of them with an old JWT or none. So every answer counts, also a late one, and
// ClaimAccounts keeps the newest JWT that a trusted operator has signed. A cache drops an account that is not preloaded
// if, after a link has begun, the hub's servers answer that they do not know it: it was deleted in the meantime. A `full`
// resolver with `allow_delete` learns of deletions from the hub's tombstones (deletion.h).
//
// Used on the resolver's thread, and outlives it.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/operators.h"
#include "pipit/result.h"
#include "server/parts/tokens/jwt/claim_accounts.h"

namespace pipit::jwt {

class HubAccounts final : public ClaimAccounts::Hub {
 public:
  static constexpr size_t kMaxWaiting = 1000;  // calls of look_up() without an answer

  struct Link {
    std::function<bool()> configured;  // whether the system account has a remote
    std::function<void(std::string subject, std::string reply, std::string body)> publish;
    std::string inbox;  // answers go to this prefix and one more token
    std::string system_account;
  };

  HubAccounts(ClaimAccounts& accounts, const ResolverOptions& options, Link link);

  // [any thread]
  const std::string& inbox() const { return link_.inbox; }
  // Takes a message for inbox(). `topic` is the last token of its subject.
  void take_answer(const std::string& topic, std::string_view body);

  // ClaimAccounts::Hub
  bool exists() const override { return link_.configured(); }
  void look_up(const std::string& account, Done done) override;
  void catch_up() override;

 private:
  struct Lookup {
    uint64_t number = 0;      // tells its timers from those of an earlier lookup of the account
    bool has_denial = false;  // a server has answered that it does not know the account
    bool is_refresh = false;  // the cache has the account, and checks that the hub still has it
    std::vector<Done> waiting;
  };

  void refresh(const std::string& account);
  void request_account(const std::string& account) const;
  void request_all();
  void request_all_later();
  Result<void> keep(const std::string& account, const std::string& token);
  void take_tombstone(const std::string& account, const std::string& request);
  void fail_after(int64_t delay_ns, const std::string& account, uint64_t number);
  void drop(const std::string& account);
  void finish(const std::string& account, const Result<void>& result);

  ClaimAccounts& accounts_;
  const bool keeps_all_, allows_delete_;
  const int64_t timeout_ns_, interval_ns_;
  const Link link_;
  std::map<std::string, Lookup> lookups_;  // by account
  uint64_t last_lookup_ = 0;
  size_t waiting_ = 0;  // in all lookups
  bool repeats_ = false;
};

}  // namespace pipit::jwt
