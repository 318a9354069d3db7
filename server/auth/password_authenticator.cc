#include "server/auth/password_authenticator.h"

#include <utility>

#include "server/broker/settings.h"

namespace pipit {

bool PasswordAuthenticator::authenticate(const Settings& now,
                                         const std::shared_ptr<const LoginRequest>& request,
                                         const LoginDecision& decision) {
  Credentials given = request->credentials();
  const Login login = now.login(request->way, given, request->certificate);
  if (now.mapped(request->way)) given.user = login.user;
  if (!login.known || (!request->connected && login.secret)) {
    decision.deny(std::string(login.known ? "the client sent no CONNECT" : login.refusal));
    return true;
  }
  LoginGrant grant = grant_of(login);
  if (!login.secret) {
    decision.accept(std::move(grant));
    return true;
  }
  const Secret& secret = *login.secret;
  const std::string_view mismatch = mismatch_of(secret, given);
  if (!is_hashed(secret)) {
    if (credentials_match(secret, given))
      decision.accept(std::move(grant));
    else
      decision.answer({AuthResult::Kind::denied, std::move(grant), std::string(mismatch)});
    return true;
  }
  const auto answer = [this, decision, grant = std::move(grant), given,
                       mismatch](AuthVerdict verdict) {
    if (verdict == AuthVerdict::late)
      return decision.give_up("too many password checks are pending");
    if (verdict == AuthVerdict::denied) {
      decision.answer({AuthResult::Kind::denied, grant, std::string(mismatch)});
      return;
    }
    LoginGrant accepted = grant;
    accepted.given = worker_.shared(given);
    decision.accept(std::move(accepted));
  };
  if (worker_.accepted_before(secret, given)) {
    answer(AuthVerdict::accepted);
    return true;
  }
  decision.keep_time();  // waiting for a busy worker must not time out the client
  worker_.post(secret, given, request->host, {answer, [decision] { return decision.over(); }});
  return true;
}

}  // namespace pipit
