#include "server/auth/callout/callout_authenticator.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "protocol/quote.h"
#include "server/accounts/account.h"
#include "server/accounts/topic_rules.h"
#include "server/accounts/user_identity.h"
#include "server/auth/jwt/user_terms.h"
#include "server/auth/logins.h"
#include "server/broker/broker.h"

namespace pipit {
namespace {

bool has(const std::vector<std::string>& list, const std::string& text) {
  return std::ranges::find(list, text) != list.end();
}

Error refusal(std::string text) {
  return {Errc::denied, 0, "auth_callout", "auth callout: " + std::move(text)};
}

}  // namespace

struct CalloutAuthenticator::Case {
  std::shared_ptr<const LoginRequest> request;
  LoginDecision decision;
  std::shared_ptr<const Settings> settings;
};

bool CalloutAuthenticator::authenticate(const Settings& now,
                                        const std::shared_ptr<const LoginRequest>& request,
                                        const LoginDecision& decision) {
  if (!now.options.auth_callout.enabled()) return false;
  const auto waiting = std::make_shared<const Case>(Case{request, decision, broker_.settings()});
  decision.keep_time();  // the others have limits of their own, and so has the question
  const LoginDecision first(
      [this, waiting](const AuthResult& verdict) { consider(waiting, verdict); });
  Logins::of(broker_).authenticate(now, request, first, AuthMethod::jwt);
  AuthResult verdict;
  if (first.settle(verdict)) consider(waiting, verdict);
  return true;
}

// [any thread]
void CalloutAuthenticator::consider(std::shared_ptr<const Case> waiting,
                                    const AuthResult& verdict) {
  const AuthCalloutOptions& rules = waiting->settings->options.auth_callout;
  const LoginGrant& grant = verdict.grant;
  const bool elsewhere = verdict.kind == AuthResult::Kind::accepted && !grant.account.empty() &&
                         grant.account != Accounts::kGlobal;
  const bool left_alone =
      elsewhere && !rules.allowed_accounts.empty() && !has(rules.allowed_accounts, grant.account);
  // Whoever gives the name of one of the service's users is judged by the others alone. A token may call
  // anybody by that name.
  const std::string& key = waiting->request->connect.nkey;
  const bool configured = verdict.kind != AuthResult::Kind::accepted || grant.by_settings;
  const bool own = configured && (has(rules.auth_users, grant.user) || has(rules.auth_users, key));
  if (left_alone || own || verdict.kind == AuthResult::Kind::undecided) {
    waiting->decision.answer(verdict);
    return;
  }
  if (waiting->request->unnamed() && !grant.user.empty()) {
    // The service hears whom no_auth_user makes of it.
    auto named = std::make_shared<LoginRequest>(*waiting->request);
    named->connect.user = grant.user;
    waiting =
        std::make_shared<const Case>(Case{std::move(named), waiting->decision, waiting->settings});
  }
  callout_.ask({waiting->request, waiting->settings, rules.account, rules.issuer, rules.xkey},
               waiting->decision,
               [this, waiting, by_proxy = grant.proxy_required](const Callout::Answer& answer) {
                 Result<LoginGrant> let_in = weigh(*waiting, answer);
                 if (!let_in) return waiting->decision.deny(let_in.error().text);
                 // The service cannot waive what the configuration says of a user.
                 let_in.value().proxy_required |= by_proxy;
                 waiting->decision.accept(std::move(let_in).value());
               });
}

Result<LoginGrant> CalloutAuthenticator::weigh(const Case& waiting,
                                               const Callout::Answer& answer) const {
  const AuthCalloutOptions& rules = waiting.settings->options.auth_callout;
  const jwt::UserClaims& user = answer.user;
  if (!answer.signer.empty() && answer.signer != rules.issuer)
    return refusal("the answer is not signed by the issuer");
  if (!user.claims.issuer_account.empty()) return refusal("issuer_account is for operator mode");
  if (user.claims.issuer != rules.issuer) return refusal("the user is not signed by the issuer");
  const std::string& account = user.claims.audience;
  if (account.empty() || !waiting.settings->has_account(account))
    return refusal("there is no account " + proto::quoted(account));

  LoginGrant grant;
  if (std::string fault = jwt::apply_user_terms(user, *waiting.request, grant); !fault.empty())
    return refusal(std::move(fault));
  Permissions permissions = user.terms.permissions().value_or(Permissions());
  add_topic_rules(permissions.publish, permissions.subscribe, waiting.request->way.protocol);
  if (account == rules.account) Callout::keep_out(permissions, false);
  grant.user = !user.claims.name.empty()                ? user.claims.name
               : !waiting.request->shown_user().empty() ? waiting.request->shown_user()
                                                        : user.claims.subject;
  grant.identity = identity_of(kCalloutIssuer, user.claims.name);
  grant.account = account;
  grant.rights = broker_.permission_sets->get(permissions);
  return grant;
}

}  // namespace pipit
