#include "server/parts/tokens/jwt/claim_accounts.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "server/parts/tokens/jwt/activation.h"
#include "server/parts/tokens/jwt/operator_validity.h"
#include "transport/platform/clock.h"

namespace pipit::jwt {
namespace {

constexpr const char* kOlderJwt = "jwt is older than the stored jwt, it must be re-issued";
constexpr const char* kDeletedJwt = "jwt was deleted, it must be re-issued";

Error bad_account(const char* text) {
  return {Errc::invalid_argument, 0, "jwt::ClaimAccounts", text};
}

std::vector<std::string> sources_of(const AccountClaims& account) {
  std::vector<std::string> all;
  const auto add = [&all](const auto& imports) {
    for (const auto& one : imports)
      if (nkey::is_public(one.account, nkey::Kind::account)) all.push_back(one.account);
  };
  add(account.options.stream_imports);
  add(account.options.service_imports);
  return all;
}

}  // namespace

// Loads an account, and all accounts that it imports from, before its first user is admitted.
struct ClaimAccounts::Search {
  std::string account;
  std::function<void(Result<Account>)> done;
  std::set<std::string> seen;
  size_t open_steps = 1;       // the start, and each lookup
  std::optional<Error> error;  // of the lookup of `account`
};

ClaimAccounts::ClaimAccounts(const Options& options, std::unique_ptr<Resolver> resolver,
                             Changed changed, Warn warn)
    : trust_(options.operators),
      allowed_algorithms_(options.allowed_algorithms),
      only_preloaded_(options.operators.resolver.type == ResolverOptions::Type::memory ||
                      options.operators.resolver.type == ResolverOptions::Type::none),
      resolver_(std::move(resolver)),
      changed_(std::move(changed)),
      warn_(std::move(warn)),
      assumed_account_(options.operators.resolver.type == ResolverOptions::Type::full
                           ? options.system_account
                           : ""),
      fetch_timeout_ns_(options.operators.resolver.timeout_ns),
      operators_(decode_operators(options.operators)) {
  apply_preload(options.operators.preload);
}

void ClaimAccounts::renew_operators(const OperatorOptions& options) {
  std::vector<OperatorClaims> renewed = decode_operators(options);
  const std::lock_guard lock(mutex_);
  operators_ = std::move(renewed);
}

std::string ClaimAccounts::operator_fault(const std::string& signer) const {
  const int64_t now = unix_seconds();
  std::string fault;
  const std::lock_guard lock(mutex_);
  for (const OperatorClaims& each : operators_) {
    if (!signs_for(each, signer)) continue;
    fault = validity_fault(each, now);
    if (fault.empty()) break;
  }
  return fault;
}

void ClaimAccounts::preload(const std::map<std::string, std::string>& tokens) {
  thread_.post([this, tokens] { apply_preload(tokens); });
}

void ClaimAccounts::apply_preload(const std::map<std::string, std::string>& tokens) {
  if (only_preloaded_)
    for (const std::string& account : resolver_->list())
      if (!tokens.contains(account)) (void)remove(account);
  const std::map<std::string, size_t> before = std::exchange(preloaded_, {});
  for (const auto& [account, token] : tokens) {
    const size_t hash = preloaded_[account] = std::hash<std::string>()(token);
    const Result<std::string> kept = resolver_->fetch(account);
    if (kept && kept.value() == token) continue;
    const Result<Claims> claims = decode(token);
    if (claims && has_newer(claims.value())) {
      // It is usual that a directory has a newer JWT than the configuration.
      if (only_preloaded_)
        warn_("the account " + account + " keeps its JWT, which is newer than the preloaded one");
      continue;
    }
    if (claims && was_deleted(claims.value())) {
      warn_("the account " + account +
            " was deleted after its preloaded JWT was issued; re-issue the JWT, or remove it from "
            "resolver_preload");
      continue;
    }
    // A JWT that has replaced it since the last reload is newer, even if both were issued in the
    // same second.
    if (const auto former = before.find(account);
        kept && former != before.end() && former->second == hash)
      continue;
    std::string fault;
    // An account that is not loaded is validated at its first login, so that a start with many
    // accounts is fast.
    if (known(account) != nullptr || announced_.contains(account)) {
      if (const Result<Account> changed = store(token, account); !changed)
        fault = " keeps its permissions: " + changed.error().text;
    } else if (const Result<void> stored = resolver_->store(account, token); !stored) {
      fault = " cannot be preloaded: " + stored.error().text;
    }
    if (fault.empty()) continue;
    warn_(std::string("the account ").append(account).append(fault));
    preloaded_[account] = 0;  // the next reload tries again
  }
}

// A JWT that has expired counts, too. Otherwise an older one without an expiry could replace it.
bool ClaimAccounts::has_newer(const Claims& claims) {
  const auto is_newer = [&claims](const Account& other) {
    return other != nullptr && other->claims.issued_at > claims.issued_at;
  };
  return is_newer(known(claims.subject)) || is_newer(stored(claims.subject));
}

// The tombstone was verified when it was stored, and stays in force if its signer is no longer trusted.
bool ClaimAccounts::was_deleted(const Claims& claims) {
  if (!nkey::is_public(claims.subject, nkey::Kind::account)) return false;
  const Result<Claims> deletion = decode(resolver_->tombstone(claims.subject), kGeneric);
  return deletion && claims.issued_at <= deletion.value().issued_at;
}

// Null: the resolver is remote, or has no valid JWT for the account.
ClaimAccounts::Account ClaimAccounts::stored(const std::string& account) {
  if (resolver_->remote() || !nkey::is_public(account, nkey::Kind::account)) return nullptr;
  const Result<std::string> token = resolver_->fetch(account);
  if (!token) return nullptr;
  const Result<Account> judged = judge(token.value(), account);
  return judged ? judged.value() : nullptr;
}

// The first JWTs have to be pushed by a user of the system account. The configuration names that account's key, so users
// that this key itself has signed are let in until the account's JWT arrives. A cache assumes nothing: it may have dropped
// a JWT with revocations.
ClaimAccounts::Account ClaimAccounts::assume_system_account() {
  if (const Account present = known(assumed_account_))
    return present->token.empty() ? present : nullptr;
  const auto assumed = std::make_shared<AccountClaims>();
  assumed->claims.subject = assumed->options.name = assumed_account_;
  install(assumed);
  return assumed;
}

ClaimAccounts::Account ClaimAccounts::known(const std::string& account) const {
  const std::lock_guard lock(mutex_);
  const auto found = known_.find(account);
  return found == known_.end() ? nullptr : found->second;
}

// An expired or assumed account may have a newer JWT.
ClaimAccounts::Account ClaimAccounts::unexpired(const std::string& account) const {
  const Account found = known(account);
  return found && !found->token.empty() && is_in_force(found->claims, unix_seconds()) ? found
                                                                                      : nullptr;
}

std::set<std::string> ClaimAccounts::held() const {
  const std::vector<std::string> listed = resolver_->list();
  std::set<std::string> all(listed.begin(), listed.end());
  const std::lock_guard lock(mutex_);
  for (const auto& [name, account] : known_) all.insert(name);
  return all;
}

void ClaimAccounts::post_after(int64_t delay_ns, std::function<void()> task) {
  thread_.post_at(std::chrono::steady_clock::now() + std::chrono::nanoseconds(delay_ns),
                  std::move(task));
}

void ClaimAccounts::learn_from(Hub& hub) {
  thread_.post([this, &hub] { hub_ = &hub; });
}

void ClaimAccounts::catch_up() {
  thread_.post([this] {
    if (!has_hub()) return;
    hub_->catch_up();
    for (const std::string& name : held())
      if (const Account account = known(name)) load_sources(*account);
  });
}

void ClaimAccounts::find(const std::string& account, std::function<void(Result<Account>)> done,
                         std::function<bool()> over) {
  if (!nkey::is_public(account, nkey::Kind::account))
    return done(bad_account("the account has no valid public key"));
  if (const Account found = unexpired(account)) return done(found);
  if (resolver_->remote()) return ask(account, std::move(done), std::move(over));
  thread_.post([this, account, done = std::move(done), over = std::move(over)] {
    // Any client can name accounts that do not exist, and then disconnect.
    if (over != nullptr && over()) return;
    const auto search = std::make_shared<Search>();
    search->account = account;
    search->done = done;
    // A stored account does not wait for the hub, which may be unreachable. load_sources() fetches its exporters.
    if (has_hub() && unexpired(account) == nullptr && !fetch(account)) gather(search, account);
    end_step(*search);
  });
}

bool ClaimAccounts::is_starting(const AccountClaims& account) const {
  const bool needs_jetstream = wait_for_jetstream_ != nullptr && account.options.jetstream.enabled;
  const std::lock_guard lock(mutex_);
  const auto found = started_.find(account.claims.subject);
  return found == started_.end() || (needs_jetstream && !found->second);
}

// Goes through the resolver's thread, because an account becomes known before that thread has
// applied it.
void ClaimAccounts::await_start(const std::string& account, std::function<void()> then) {
  thread_.post([this, account, then = std::move(then)] {
    const Account now = known(account);
    const bool with_jetstream =
        wait_for_jetstream_ != nullptr && now != nullptr && now->options.jetstream.enabled;
    (with_jetstream ? wait_for_jetstream_
                    : wait_for_services_)([this, account, with_jetstream, then] {
      {
        const std::lock_guard lock(mutex_);
        if (known_.contains(account)) started_[account] |= with_jetstream;
      }
      then();
    });
  });
}

void ClaimAccounts::gather(const std::shared_ptr<Search>& search, const std::string& account) {
  if (!search->seen.insert(account).second || unexpired(account) != nullptr) return;
  if (gather_sources(search, account) || refused_.find(account)) return;
  ++search->open_steps;
  hub_->look_up(account, [this, search, account](const Result<void>& answer) {
    if (!gather_sources(search, account)) {
      const Error why = answer ? bad_account("the account has expired") : answer.error();
      if (why.code != Errc::timeout && why.code != Errc::slow_consumer) refused_.add(account, why);
      if (account == search->account) search->error = why;
    }
    end_step(*search);
  });
}

// False: the resolver has no valid JWT of `account`.
bool ClaimAccounts::gather_sources(const std::shared_ptr<Search>& search,
                                   const std::string& account) {
  const Account found = stored(account);
  if (found == nullptr || !is_in_force(found->claims, unix_seconds())) return false;
  for (const std::string& source : sources_of(*found)) gather(search, source);
  return true;
}

void ClaimAccounts::end_step(Search& search) {
  if (--search.open_steps > 0) return;
  if (const Account found = unexpired(search.account)) return search.done(found);
  Result<Account> found =
      search.error ? Result<Account>(Error(*search.error)) : fetch(search.account);
  if (!found && found.error().code == Errc::not_found && search.account == assumed_account_)
    if (const Account assumed = assume_system_account()) return search.done(assumed);
  search.done(std::move(found));
}

// Lookups run concurrently, so that unknown accounts do not delay the others.
void ClaimAccounts::ask(const std::string& account, std::function<void(Result<Account>)> done,
                        std::function<bool()> over) {
  if (std::optional<Error> why = refused_.find(account)) return done(*std::move(why));
  const auto taken = [this, account, done = std::move(done)](const Result<std::string>& token) {
    if (const Account found = unexpired(account)) return done(found);
    const Result<Account> judged = take(token, account);
    if (!judged && judged.error().code != Errc::slow_consumer)
      refused_.add(account, judged.error());
    done(judged);
  };
  resolver_->ask(
      account,
      [this, taken](const Result<std::string>& token) {
        thread_.post([taken, token] { taken(token); });
      },
      std::move(over));
}

bool ClaimAccounts::may_sign(const AccountClaims& account, const std::string& key,
                             const std::optional<UserTerms>** terms) const {
  const bool is_own = key == account.claims.subject;
  if (is_own && account.strict) return false;
  if (const auto found = account.signing_keys.find(key); found != account.signing_keys.end()) {
    if (terms != nullptr) *terms = &found->second;
    return true;
  }
  return is_own && !trust_.strict(account.claims.issuer);
}

Result<ClaimAccounts::Account> ClaimAccounts::judge(std::string_view token,
                                                    const std::string& account) const {
  PIPIT_TRY(check_algorithm(token));
  Result<Account> decoded = decode_account(token);
  if (!decoded) return decoded;
  const Claims& claims = decoded.value()->claims;
  if (!account.empty() && claims.subject != account)
    return bad_account("subject does not match jwt content");
  if (!trust_.trusts(claims.issuer))
    return bad_account("the account is not signed by a trusted operator");
  return decoded;
}

Result<ClaimAccounts::Account> ClaimAccounts::fetch(const std::string& account) {
  return take(resolver_->fetch(account), account);
}

Result<ClaimAccounts::Account> ClaimAccounts::take(const Result<std::string>& token,
                                                   const std::string& account) {
  if (!token) return Error(token.error());
  Result<Account> judged = judge(token.value(), account);
  if (!judged) return judged;
  Account newest = judged.value();
  if (const auto found = announced_.find(account);
      found != announced_.end() && found->second->claims.issued_at >= newest->claims.issued_at)
    newest = found->second;
  if (!is_in_force(newest->claims, unix_seconds())) return bad_account("the account has expired");
  return adopt(newest, Source::resolver);
}

// Each JWT that judge() has accepted takes effect here, whether it was fetched, pushed, announced or reloaded.
Result<ClaimAccounts::Account> ClaimAccounts::adopt(const Account& account, Source source) {
  const std::string& name = account->claims.subject;
  if (const auto found = announced_.find(name);
      found != announced_.end() && found->second->claims.issued_at > account->claims.issued_at)
    return adopt(Account(found->second), source);
  const Account present = known(name);
  if (source == Source::resolver) {
    if (present != nullptr && present->claims.issued_at > account->claims.issued_at)
      return bad_account(kOlderJwt);
  } else {
    if (const std::string fault = operator_fault(*account); !fault.empty())
      return bad_account(fault.c_str());
    if (has_newer(account->claims)) return bad_account(kOlderJwt);
    if (was_deleted(account->claims)) return bad_account(kDeletedJwt);
    if (!resolver_->remote()) PIPIT_TRY(resolver_->store(name, account->token));
  }
  refused_.forget(name);
  announced_.erase(name);
  // An unused account is fetched when its first user logs in.
  if (present != nullptr || source == Source::resolver) install(account);
  return account;
}

void ClaimAccounts::note_announcement(const std::string& token) {
  constexpr int64_t kLongerThanAFetchNs = 60 * kNsPerSecond;
  const Result<Account> judged = judge(token, {});
  if (!judged) return;
  const Account& account = judged.value();
  const std::string& name = account->claims.subject;
  refused_.forget(name);
  Account& noted = announced_[name];
  if (noted != nullptr && noted->claims.issued_at > account->claims.issued_at) return;
  noted = account;
  post_after(kLongerThanAFetchNs + std::min(fetch_timeout_ns_, INT64_MAX / 4),
             [this, name, same = std::weak_ptr(account)] {
               const auto found = announced_.find(name);
               if (found != announced_.end() && found->second == same.lock())
                 announced_.erase(found);
             });
}

void ClaimAccounts::install(const Account& account) {
  {
    const std::lock_guard lock(mutex_);
    known_[account->claims.subject] = account;
    if (const auto found = started_.find(account->claims.subject); found != started_.end())
      found->second &= account->options.jetstream.enabled;
  }
  load_sources(*account);
  apply(account);
}

// Import cycles end at known accounts. An import starts working when its source is applied, even if
// that happens later.
void ClaimAccounts::load_sources(const AccountClaims& account) {
  for (const std::string& source : sources_of(account)) {
    if (known(source) != nullptr) continue;
    const auto report = [this, name = account.claims.subject,
                         source](const Result<Account>& found) {
      if (!found)
        warn_(std::string("the account ")
                  .append(name)
                  .append(" imports from ")
                  .append(source)
                  .append(": ")
                  .append(found.error().text));
    };
    if (const Result<Account> found = fetch(source); !found && has_hub())
      find(source, report);
    else
      report(found);
  }
}

// Applies the account again when an activation expires, unless a newer JWT has arrived by then.
void ClaimAccounts::apply(const Account& account) {
  const int64_t now = unix_seconds(), end = next_expiry(*account, now);
  changed_(account->claims.subject, &account->options);
  if (end != 0) apply_at(account, end);
}

// Checks the time every second, because the system clock may be set.
void ClaimAccounts::apply_at(const Account& account, int64_t unix_s) {
  post_after(kNsPerSecond - net::unix_clock_ns() % kNsPerSecond, [this, account, unix_s] {
    if (known(account->claims.subject) != account) return;
    if (unix_seconds() < unix_s) return apply_at(account, unix_s);
    apply(account);
  });
}

std::string ClaimAccounts::activation_fault(const std::string& importer,
                                            const std::string& exporter, std::string_view subject,
                                            std::string_view token, bool stream) const {
  const Account from = known(exporter), to = known(importer);
  if (from == nullptr || to == nullptr) return "its account is not known";
  if (const Result<void> allowed = check_algorithm(token); !allowed) return allowed.error().text;
  return import_fault(*from, *to, subject, token, stream, unix_seconds());
}

Result<ClaimAccounts::Account> ClaimAccounts::store(const std::string& token,
                                                    const std::string& account) {
  Result<Account> judged = judge(token, account);
  if (!judged) return judged;
  return adopt(judged.value(), Source::elsewhere);
}

Result<ClaimAccounts::Account> ClaimAccounts::push(const std::string& token,
                                                   ServerStorage storage) {
  Result<Account> judged = judge(token, {});
  if (!judged) return judged;
  const std::string& name = judged.value()->claims.subject;
  std::set<std::string> accepted;
  for (const Account& present : {known(name), stored(name)})
    if (present != nullptr)
      for (std::string& fault : faults_of(present->options, storage))
        accepted.insert(std::move(fault));
  for (const std::string& fault : faults_of(judged.value()->options, storage))
    if (!accepted.contains(fault)) return bad_account(fault.c_str());
  return adopt(judged.value(), Source::elsewhere);
}

Result<void> ClaimAccounts::remove(const std::string& account) {
  PIPIT_TRY(resolver_->remove(account));
  announced_.erase(account);
  {
    const std::lock_guard lock(mutex_);
    if (known_.erase(account) == 0) return {};
    started_.erase(account);
  }
  changed_(account, nullptr);
  return {};
}

// The tombstone comes last, so that a full disk does not prevent the deletion.
Result<void> ClaimAccounts::remove_by(const std::string& request, int64_t issued_at,
                                      const std::string& account) {
  Claims deletion;
  deletion.subject = account;
  deletion.issued_at = issued_at;
  if (has_newer(deletion))
    return Error{Errc::conflict, 0, "jwt::ClaimAccounts", "jwt was re-issued after the delete"};
  PIPIT_TRY(remove(account));
  if (was_deleted(deletion)) return {};
  return resolver_->store_tombstone(account, request);
}

}  // namespace pipit::jwt
