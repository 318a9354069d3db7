// ClaimAccounts holds the newest JWT of each account in operator mode. It asks the resolver for an
// account when one of its users logs in or another account imports from it, and then keeps it. Only
// accounts that a trusted operator has signed exist, plus the system account of a `full` resolver
// that lacks its JWT.
//
// The resolver runs on its own thread, so a slow resolver delays only the logins that need it.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/options.h"
#include "pipit/result.h"
#include "server/accounts/tokens/jwt.h"
#include "server/accounts/tokens/operator_claims.h"
#include "server/parts/tokens/jwt/account_claims.h"
#include "server/parts/tokens/jwt/account_faults.h"
#include "server/parts/tokens/jwt/recent_refusals.h"
#include "server/parts/tokens/jwt/resolver.h"
#include "transport/worker_pool.h"

namespace pipit::jwt {

class ClaimAccounts {
 public:
  using Account = std::shared_ptr<const AccountClaims>;
  // [the resolver's thread] Receives an account's options when it is loaded, when it changes, and
  // when one of its activations expires. Null: the account was deleted.
  using Changed = std::function<void(const std::string& account, const AccountOptions* now)>;
  using Warn = std::function<void(const std::string& line)>;

  // Other servers, which may have JWTs that the resolver has not, or newer ones. Called on the resolver's thread.
  class Hub {
   public:
    using Done = std::function<void(const Result<void>&)>;
    virtual ~Hub() = default;
    // True if a hub is configured, even if it is unreachable.
    virtual bool exists() const = 0;
    // Calls `done` once, perhaps at once: when the resolver has the hub's JWT, or with Errc::not_found, Errc::timeout,
    // Errc::slow_consumer (too many wait), or an error of store().
    virtual void look_up(const std::string& account, Done done) = 0;
    // Asks for all JWTs that may have changed.
    virtual void catch_up() = 0;
  };

  // `options`: as validate_operators() accepts them.
  ClaimAccounts(const Options& options, std::unique_ptr<Resolver> resolver, Changed changed,
                Warn warn);
  ~ClaimAccounts() { stop(); }
  // [any thread except the resolver's] No callback runs afterwards.
  void stop() {
    resolver_->stop();
    thread_.stop();
  }

  // [any thread] Applies `resolver_preload` after a reload: account -> JWT. A resolver in memory
  // loses the accounts that are missing.
  void preload(const std::map<std::string, std::string>& tokens);

  // [any thread] From now on `hub` is asked for accounts that the resolver lacks. It has to live until stop().
  void learn_from(Hub& hub);
  // [any thread] A link to the hub has begun, so changes of JWTs may have been missed.
  void catch_up();

  // [any thread] Null: not heard of yet, or deleted. Its `token` is empty for a system account without a JWT.
  Account known(const std::string& account) const;
  // [any thread] Calls `done` with the account: immediately if it is known, and otherwise on the
  // resolver's thread. Errors include Errc::not_found. `done` is not called if `over` returns true
  // when the lookup is due.
  void find(const std::string& account, std::function<void(Result<Account>)> done,
            std::function<bool()> over = nullptr);

  // Calls its argument, on any thread, once a part of the server has applied all calls of `changed`.
  using Wait = std::function<void(std::function<void()>)>;
  // [before the first login] For the server's services in each account, and for JetStream, which includes those.
  void await_services_by(Wait wait) { wait_for_services_ = std::move(wait); }
  void await_jetstream_by(Wait wait) { wait_for_jetstream_ = std::move(wait); }
  // [any thread] Whether the account's limits, imports, services or JetStream may not be in effect yet.
  bool is_starting(const AccountClaims& account) const;
  // [any thread] For an account that is_starting(): calls `then` on any thread when the account is
  // ready, unless the server stops first.
  void await_start(const std::string& account, std::function<void()> then);

  // [any thread] Runs `task` on the resolver's thread, where the following may be called.
  void post(std::function<void()> task) { thread_.post(std::move(task)); }
  void post_after(int64_t delay_ns, std::function<void()> task);
  // Stores, if the resolver can, and applies a new JWT of `account`; empty: of any account. Errc::invalid_argument: it is not valid, not trusted,
  // or older than the present one or the account's deletion. Other errors are those of the resolver.
  Result<Account> store(const std::string& token, const std::string& account = {});
  // Like store(), but refuses a JWT with a part that cannot be applied. A fault that the present JWT has, too, is accepted,
  // so that it never holds up a revocation.
  Result<Account> push(const std::string& token, ServerStorage storage);
  // Records a JWT announced for an unused account. It may be newer than the response to a pending request.
  void note_announcement(const std::string& token);
  Result<void> remove(const std::string& account);
  // Applies an operator's verified `request`, issued at `issued_at`, to delete `account`, and keeps the request as a tombstone:
  // JWTs that were not issued later are refused from then on. Errc::conflict: the account's JWT was issued later.
  Result<void> remove_by(const std::string& request, int64_t issued_at, const std::string& account);
  Resolver& resolver() { return *resolver_; }
  // The accounts that are known, and those that the resolver lists.
  std::set<std::string> held() const;
  bool is_preloaded(const std::string& account) const { return preloaded_.contains(account); }
  void warn(const std::string& line) const { warn_(line); }

  // [any thread] Empty, or why `token` does not let one account import `subject` of the other.
  std::string activation_fault(const std::string& importer, const std::string& exporter,
                               std::string_view subject, std::string_view token, bool stream) const;

  const Trust& trust() const { return trust_; }
  std::vector<OperatorClaims> operators() const {
    const std::lock_guard lock(mutex_);
    return operators_;
  }
  // [any thread] Takes the validity periods of the operators' JWTs after a reload.
  void renew_operators(const OperatorOptions& options);
  // [any thread] Empty, or why no operator that trusts the signer of `account` is valid now.
  std::string operator_fault(const AccountClaims& account) const {
    return operator_fault(account.claims.issuer);
  }
  std::string operator_fault(const std::string& signer) const;
  Result<void> check_algorithm(std::string_view token) const {
    return jwt::check_algorithm(token, allowed_algorithms_);
  }
  // True if `key` may sign users of `account`. `terms` receives the key's scope, if it has one.
  bool may_sign(const AccountClaims& account, const std::string& key,
                const std::optional<UserTerms>** terms = nullptr) const;

 private:
  struct Search;

  Account unexpired(const std::string& account) const;
  bool has_hub() const { return hub_ != nullptr && hub_->exists(); }
  void gather(const std::shared_ptr<Search>& search, const std::string& account);
  bool gather_sources(const std::shared_ptr<Search>& search, const std::string& account);
  void end_step(Search& search);
  void load_sources(const AccountClaims& account);
  void ask(const std::string& account, std::function<void(Result<Account>)> done,
           std::function<bool()> over);
  void apply_preload(const std::map<std::string, std::string>& tokens);
  Account stored(const std::string& account);
  bool has_newer(const Claims& claims);
  bool was_deleted(const Claims& claims);
  Account assume_system_account();
  Result<Account> judge(std::string_view token, const std::string& account) const;
  Result<Account> fetch(const std::string& account);
  Result<Account> take(const Result<std::string>& token, const std::string& account);
  enum class Source : uint8_t { resolver, elsewhere };
  Result<Account> adopt(const Account& account, Source source);
  void install(const Account& account);
  void apply(const Account& account);
  void apply_at(const Account& account, int64_t unix_s);

  const Trust trust_;
  const std::vector<std::string> allowed_algorithms_;
  const bool only_preloaded_;  // the resolver has no other source of JWTs
  const std::unique_ptr<Resolver> resolver_;
  const Changed changed_;
  const Warn warn_;
  const std::string assumed_account_;  // see assume_system_account(); empty: none
  Wait wait_for_services_;
  Wait wait_for_jetstream_;         // null: the server has no JetStream
  RecentRefusals refused_;          // failed remote lookups
  const int64_t fetch_timeout_ns_;  // 0: the default
  // These three are used on the resolver's thread.
  Hub* hub_ = nullptr;
  std::map<std::string, size_t> preloaded_;   // with a hash of the JWT
  std::map<std::string, Account> announced_;  // see note_announcement()
  mutable std::mutex mutex_;
  std::map<std::string, Account> known_;  // null: being fetched, or deleted
  std::vector<OperatorClaims> operators_;
  std::map<std::string, bool> started_;  // true: with JetStream
  net::WorkerPool thread_;               // last: its task may use everything above
};

}  // namespace pipit::jwt
