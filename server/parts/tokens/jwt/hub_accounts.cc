#include "server/parts/tokens/jwt/hub_accounts.h"

#include <algorithm>
#include <map>
#include <utility>

#include "server/crypto/nkey.h"
#include "server/parts/tokens/jwt/account_claims.h"
#include "server/parts/tokens/jwt/claims_requests.h"
#include "server/parts/tokens/jwt/deletion.h"

namespace pipit::jwt {
namespace {

constexpr int64_t kLookupTimeoutNs = 2'000'000'000, kPackIntervalNs = 60'000'000'000;
// How long other servers may still answer after the first one has said that it does not know the account.
constexpr int64_t kAfterDenialNs = 500'000'000;
constexpr const char* kPackTopic = "pack";

Error lookup_error(Errc code, const char* text) { return {code, 0, "jwt::HubAccounts", text}; }

bool includes_revocations(const Revocations& all, const Revocations& some) {
  return std::ranges::all_of(
      some, [&all](const auto& one) { return is_revoked(all, one.first, one.second); });
}

bool includes_revocations(const std::map<std::string, Revocations>& all,
                          const std::map<std::string, Revocations>& some) {
  return std::ranges::all_of(some, [&all](const auto& of_export) {
    const auto found = all.find(of_export.first);
    return found == all.end() ? of_export.second.empty()
                              : includes_revocations(found->second, of_export.second);
  });
}

// `iat` counts seconds, so it does not order two JWTs of the same second. The one that revokes is taken as the newer.
bool undoes_revocation(std::string_view token, std::string_view held_token) {
  const auto decoded = decode_account(token), decoded_held = decode_account(held_token);
  if (!decoded || !decoded_held) return false;
  const AccountClaims &offered = *decoded.value(), &held = *decoded_held.value();
  return offered.claims.issued_at == held.claims.issued_at &&
         !(includes_revocations(offered.revocations, held.revocations) &&
           includes_revocations(offered.stream_revocations, held.stream_revocations) &&
           includes_revocations(offered.service_revocations, held.service_revocations));
}

}  // namespace

HubAccounts::HubAccounts(ClaimAccounts& accounts, const ResolverOptions& options, Link link)
    : accounts_(accounts),
      keeps_all_(options.type == ResolverOptions::Type::full),
      allows_delete_(options.allow_delete),
      timeout_ns_(options.timeout_ns > 0 ? options.timeout_ns : kLookupTimeoutNs),
      interval_ns_(options.interval_ns > 0 ? options.interval_ns : kPackIntervalNs),
      link_(std::move(link)) {}

void HubAccounts::look_up(const std::string& account, Done done) {
  if (waiting_ >= kMaxWaiting)
    return done(lookup_error(Errc::slow_consumer,
                             "too many logins wait for accounts that are not known yet"));
  ++waiting_;
  Lookup& lookup = lookups_[account];
  lookup.waiting.push_back(std::move(done));
  if (lookup.number != 0) return;
  lookup.number = ++last_lookup_;
  request_account(account);
  fail_after(timeout_ns_, account, lookup.number);
}

void HubAccounts::catch_up() {
  for (const auto& [account, lookup] : lookups_) request_account(account);
  if (keeps_all_) {
    request_all();
    if (!std::exchange(repeats_, true)) request_all_later();
  } else {
    for (const std::string& account : accounts_.held()) refresh(account);
  }
}

// A timeout deletes nothing, because the hub may be busy or unreachable.
void HubAccounts::refresh(const std::string& account) {
  Lookup& lookup = lookups_[account];
  if (lookup.number != 0) return;
  lookup.number = ++last_lookup_;
  lookup.is_refresh = true;
  request_account(account);
  fail_after(timeout_ns_, account, lookup.number);
}

void HubAccounts::request_account(const std::string& account) const {
  link_.publish(lookup_subject(account), link_.inbox + account, {});
}

void HubAccounts::request_all() {
  link_.publish(std::string(kPackSubject), link_.inbox + kPackTopic,
                pack_of(accounts_.resolver()).hash);
}

// The hub may itself fetch a JWT with such a request, and does not announce that.
void HubAccounts::request_all_later() {
  accounts_.post_after(interval_ns_, [this] {
    if (exists()) request_all();
    request_all_later();
  });
}

void HubAccounts::take_answer(const std::string& topic, std::string_view body) {
  if (topic == kPackTopic) {
    while (!body.empty()) {
      const std::string_view line = body.substr(0, body.find('\n'));
      body.remove_prefix(std::min(body.size(), line.size() + 1));
      const size_t bar = line.find('|');
      if (bar == std::string_view::npos) continue;
      const std::string name(line.substr(0, bar)), token(line.substr(bar + 1));
      if (name.starts_with(kTombstoneMark))
        take_tombstone(name.substr(1), token);
      else
        (void)keep(name, token);
    }
  } else if (!body.empty()) {
    finish(topic, keep(topic, std::string(body)));
  } else if (const auto found = lookups_.find(topic); found != lookups_.end()) {
    // No login waits for a refresh, so other servers get the whole timeout.
    if (!std::exchange(found->second.has_denial, true) && !found->second.is_refresh)
      fail_after(kAfterDenialNs, topic, found->second.number);
  }
}

Result<void> HubAccounts::keep(const std::string& account, const std::string& token) {
  if (!nkey::is_public(account, nkey::Kind::account))
    return lookup_error(Errc::invalid_argument, "the account has no valid public key");
  const Result<std::string> kept = accounts_.resolver().fetch(account);
  if (kept && kept.value() == token) return {};
  // A cache may have dropped the JWT of an account that is still in use.
  const ClaimAccounts::Account known = accounts_.known(account);
  if (kept ? undoes_revocation(token, kept.value())
           : known != nullptr && undoes_revocation(token, known->token))
    return lookup_error(Errc::invalid_argument, "the hub's JWT lacks a revocation");
  const Result<ClaimAccounts::Account> stored = accounts_.store(token, account);
  if (stored) return {};
  // It is usual that some server has an older JWT.
  if (stored.error().code != Errc::invalid_argument)
    accounts_.warn("the hub's JWT of the account " + account +
                   " cannot be stored: " + stored.error().text);
  return Error(stored.error());
}

void HubAccounts::take_tombstone(const std::string& account, const std::string& request) {
  if (!allows_delete_ || !nkey::is_public(account, nkey::Kind::account)) return;
  const bool is_held =
      accounts_.known(account) != nullptr || accounts_.resolver().fetch(account).ok();
  // The hub repeats all its tombstones whenever any JWT differs.
  if (!is_held && accounts_.resolver().tombstone(account) == request) return;
  const Deletion deletion = verify_deletion(accounts_, request, link_.system_account);
  if (!deletion.fault.empty() ||
      std::ranges::find(deletion.accounts, account) == deletion.accounts.end())
    return;
  const Result<void> removed = accounts_.remove_by(request, deletion.issued_at, account);
  // It is usual that the hub has a tombstone and a later JWT.
  if (removed ? is_held : removed.error().code != Errc::conflict)
    accounts_.warn("the hub has deleted the account " + account + ": " +
                   (removed ? "it is deleted here, too" : removed.error().text));
}

void HubAccounts::fail_after(int64_t delay_ns, const std::string& account, uint64_t number) {
  accounts_.post_after(delay_ns, [this, account, number] {
    const auto found = lookups_.find(account);
    if (found == lookups_.end() || found->second.number != number) return;
    if (found->second.is_refresh && found->second.has_denial) drop(account);
    finish(account, found->second.has_denial
                        ? lookup_error(Errc::not_found, "the hub does not know the account")
                        : lookup_error(Errc::timeout,
                                       "the account is not known, and the hub does not answer"));
  });
}

void HubAccounts::drop(const std::string& account) {
  if (account == link_.system_account || accounts_.is_preloaded(account)) return;
  const Result<void> removed = accounts_.remove(account);
  accounts_.warn("the hub does not know the account " + account +
                 " any more: " + (removed ? "it is deleted from the cache" : removed.error().text));
}

void HubAccounts::finish(const std::string& account, const Result<void>& result) {
  const auto ended = lookups_.extract(account);
  if (ended.empty()) return;
  waiting_ -= ended.mapped().waiting.size();
  for (const Done& done : ended.mapped().waiting) done(result);
}

}  // namespace pipit::jwt
