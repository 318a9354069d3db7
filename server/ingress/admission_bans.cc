// The part of Admission that applies bans and logouts.
#include <memory>
#include <string>
#include <string_view>

#include "protocol/errors.h"
#include "server/auth/bans/bans.h"
#include "server/broker/broker.h"
#include "server/ingress/admission.h"
#include "server/ingress/admission_limits.h"
#include "server/ingress/remote_endpoint.h"

namespace pipit {
namespace {

// Only web pages get the notice: they use HTTP, the JavaScript client, or no library. Other
// clients, such as Go's, compare the whole error text, also over WebSocket.
std::string error_with_notice(WayIn way, std::string_view lang, std::string_view error,
                              std::string_view notice) {
  const bool is_for_page =
      way.protocol == Protocol::http ||
      (way.protocol == Protocol::nats && way.transport == Transport::websocket &&
       (lang == "nats.ws" || lang.empty()));
  return is_for_page ? std::string(error).append(": ").append(notice) : std::string(error);
}

}  // namespace

// The credentials were valid, so a ban does not count as a failed login of the address.
bool Admission::is_stopped_by_bans(const LoginRequest& request, const AuthResult& accepted) {
  Bans* const bans = Bans::of(client_.broker_);
  if (bans == nullptr) return false;
  if (bans->awaits_hub(accepted.grant)) {
    const LoginDecision decision = new_decision(std::make_shared<LoginRequest>(request));
    AuthResult none;
    decision.settle(none);
    decision.keep_time();
    await_decision(decision);
    bans->await_hub(decision, accepted, settings().auth_timeout_ns(client_.way_));
    return true;
  }
  const BanRefusal refusal =
      bans->refusal_of(accepted.grant, limits_ == nullptr ? 0 : limits_->presented_issued_ns);
  if (refusal.why.empty()) return false;
  deny_with_notice(refusal.why, refusal.notice);
  return true;
}

void Admission::deny_with_notice(std::string_view why, std::string_view notice) {
  log_denial(why);
  client_.reject(
      proto::CloseReason::auth_violation,
      error_with_notice(client_.way_, client_.details().lang, proto::err::kAuthorization, notice));
}

void Admission::revoke_login(std::string_view notice) {
  client_.say(LogLevel::debug, std::string("the user was ").append(notice));
  client_.reject(
      proto::CloseReason::auth_revoked,
      error_with_notice(client_.way_, client_.details().lang, proto::err::kAuthRevoked, notice));
}

}  // namespace pipit
