#include "server/auth/jwt/claim_accounts.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "server/tokens/activation.h"

namespace pipit::jwt {
namespace {

constexpr int64_t kLongestWaitS = 30 * 86400;
constexpr const char* kOlderJwt = "jwt is older than the stored jwt, it must be re-issued";

Error bad_account(const char* text) {
  return {Errc::invalid_argument, 0, "jwt::ClaimAccounts", text};
}

}  // namespace

ClaimAccounts::ClaimAccounts(const Options& options, std::unique_ptr<Resolver> resolver,
                             Changed changed, Warn warn)
    : trust_(options.operators),
      allowed_algorithms_(options.allowed_algorithms),
      only_preloaded_(options.operators.resolver.type == ResolverOptions::Type::memory ||
                      options.operators.resolver.type == ResolverOptions::Type::none),
      resolver_(std::move(resolver)),
      changed_(std::move(changed)),
      warn_(std::move(warn)) {
  apply_preload(options.operators.preload);
}

void ClaimAccounts::preload(const std::map<std::string, std::string>& tokens) {
  thread_.post([this, tokens] { apply_preload(tokens); });
}

void ClaimAccounts::apply_preload(const std::map<std::string, std::string>& tokens) {
  if (only_preloaded_)
    for (const std::string& account : resolver_->list())
      if (!tokens.contains(account)) (void)remove(account);
  for (const auto& [account, token] : tokens) {
    if (const Result<std::string> kept = resolver_->fetch(account); kept && kept.value() == token)
      continue;
    if (const Result<Claims> claims = decode(token); claims && has_newer(claims.value())) {
      // It is usual that a directory has a newer JWT than the configuration.
      if (only_preloaded_)
        warn_("the account " + account + " keeps its JWT, which is newer than the preloaded one");
      continue;
    }
    Result<void> stored = resolver_->store(account, token);
    if (!stored) warn_("the account " + account + " cannot be preloaded: " + stored.error().text);
    if (known(account) == nullptr) continue;
    if (const Result<Account> changed = fetch(account); !changed)
      warn_("the account " + account + " keeps its rights: " + changed.error().text);
  }
}

// A JWT that has expired counts, too. Otherwise an older one without an expiry could replace it.
bool ClaimAccounts::has_newer(const Claims& claims) {
  const auto is_newer = [&claims](const Account& other) {
    return other != nullptr && other->claims.issued_at > claims.issued_at;
  };
  if (is_newer(known(claims.subject))) return true;
  if (resolver_->remote() || !nkey::is_public(claims.subject, nkey::Kind::account)) return false;
  const Result<std::string> token = resolver_->fetch(claims.subject);
  if (!token) return false;
  const Result<Account> stored = judge(token.value(), claims.subject);
  return stored && is_newer(stored.value());
}

ClaimAccounts::Account ClaimAccounts::known(const std::string& account) const {
  const std::lock_guard lock(mutex_);
  const auto found = known_.find(account);
  return found == known_.end() ? nullptr : found->second;
}

void ClaimAccounts::find(const std::string& account, std::function<void(Result<Account>)> done,
                         std::function<bool()> over) {
  if (!nkey::is_public(account, nkey::Kind::account))
    return done(bad_account("the account has no valid public key"));
  // One that has expired may have a newer JWT.
  if (const Account found = known(account); found && holds_at(found->claims, unix_seconds()))
    return done(found);
  if (resolver_->remote()) return ask(account, std::move(done), std::move(over));
  thread_.post([this, account, done = std::move(done), over = std::move(over)] {
    // Anybody can name accounts that nobody has, and leave.
    if (over != nullptr && over()) return;
    const Account found = known(account);
    done(found && holds_at(found->claims, unix_seconds()) ? Result<Account>(found)
                                                          : fetch(account));
  });
}

// Many accounts at a time, so that those which nobody has do not delay the others.
void ClaimAccounts::ask(const std::string& account, std::function<void(Result<Account>)> done,
                        std::function<bool()> over) {
  if (std::optional<Error> why = refused_.find(account)) return done(*std::move(why));
  const auto taken = [this, account, done = std::move(done)](const Result<std::string>& token) {
    const Account found = known(account);
    if (found && holds_at(found->claims, unix_seconds())) return done(found);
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
  if (!holds_at(judged.value()->claims, unix_seconds()))
    return bad_account("the account has expired");
  if (const Account current = known(account);
      current != nullptr && current->claims.issued_at > judged.value()->claims.issued_at)
    return bad_account(kOlderJwt);
  install(judged.value());
  return judged;
}

void ClaimAccounts::install(const Account& account) {
  const std::string& name = account->claims.subject;
  std::vector<std::string> sources;
  {
    const std::lock_guard lock(mutex_);
    known_[name] = account;
    for (const StreamImport& i : account->options.stream_imports) sources.push_back(i.account);
    for (const ServiceImport& i : account->options.service_imports) sources.push_back(i.account);
  }
  // Those come first that it imports from. Circles end at those that are known.
  for (const std::string& source : sources) {
    if (known(source) != nullptr || !nkey::is_public(source, nkey::Kind::account)) continue;
    if (const Result<Account> found = fetch(source); !found)
      warn_(std::string("the account ")
                .append(name)
                .append(" imports from ")
                .append(source)
                .append(": ")
                .append(found.error().text));
  }
  apply(account);
}

// And again when an activation expires, unless there is a newer JWT by then.
void ClaimAccounts::apply(const Account& account) {
  changed_(account->options);
  const int64_t now = unix_seconds(), end = next_expiry(*account, now);
  if (end == 0) return;
  const auto due = std::chrono::steady_clock::now() +
                   std::chrono::seconds(std::min<int64_t>(end - now + 1, kLongestWaitS));
  thread_.post_at(due, [this, account] {
    if (known(account->claims.subject) == account) apply(account);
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

Result<ClaimAccounts::Account> ClaimAccounts::store(const std::string& token) {
  Result<Account> judged = judge(token, {});
  if (!judged) return judged;
  const std::string& name = judged.value()->claims.subject;
  if (has_newer(judged.value()->claims)) return bad_account(kOlderJwt);
  PIPIT_TRY(resolver_->store(name, token));
  // Nobody has asked for it: it is fetched when somebody does.
  if (known(name) != nullptr) install(judged.value());
  return judged;
}

Result<void> ClaimAccounts::remove(const std::string& account) {
  PIPIT_TRY(resolver_->remove(account));
  AccountOptions nothing;
  nothing.name = account;
  {
    const std::lock_guard lock(mutex_);
    if (known_.erase(account) == 0) return {};
  }
  changed_(nothing);
  return {};
}

}  // namespace pipit::jwt
