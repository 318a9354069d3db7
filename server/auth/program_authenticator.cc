#include "server/auth/program_authenticator.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "pipit/login.h"
#include "protocol/quote.h"
#include "server/accounts/certificate_names.h"
#include "server/accounts/permission_sets.h"
#include "server/accounts/topic_rules.h"
#include "server/accounts/user_identity.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/threads/callback_scope.h"
#include "transport/http/head.h"

namespace pipit {

// Outlives the server, as the program may keep its LoginAnswer.
struct LoginAnswerState {
  LoginDecision decision;
  std::shared_ptr<const Settings> settings;
  std::shared_ptr<PermissionSets> rights;
  Protocol protocol;
};

LoginAnswer::LoginAnswer(std::shared_ptr<const LoginAnswerState> state) noexcept
    : state_(std::move(state)) {}
LoginAnswer::LoginAnswer(const LoginAnswer&) noexcept = default;
LoginAnswer& LoginAnswer::operator=(const LoginAnswer&) noexcept = default;
LoginAnswer::~LoginAnswer() = default;

Result<void> LoginAnswer::accept(const User& user, int64_t expires_ns) const noexcept {
  constexpr const char* kWhere = "LoginAnswer::accept";
  const auto invalid = [](std::string text) {
    return Error{Errc::invalid_argument, 0, kWhere, std::move(text)};
  };
  if (!user.account.empty() && !state_->settings->has_account(user.account))
    return invalid("there is no account " + proto::quoted(user.account));
  if (std::string fault = fault_of(user.permissions); !fault.empty())
    return invalid(std::move(fault));
  if (expires_ns < 0) return invalid("expires_ns must not be negative");
  const Permissions rules = with_topic_rules(user.permissions, state_->protocol);
  LoginGrant grant{user.name, user.account, state_->rights->get(rules), expires_ns};
  grant.proxy_required = user.proxy_required;
  grant.rates = RateLimits::of(user);
  grant.identity = identity_of(kProgramIssuer, user.name);
  grant.sender = {user.sender_header, user.trust_sender_header};
  if (state_->decision.answer({AuthResult::Kind::accepted, std::move(grant)})) return {};
  return Error{Errc::closed, 0, kWhere,
               "the login was already answered, or the client has disconnected"};
}

void LoginAnswer::refuse(std::string_view reason) const noexcept {
  state_->decision.deny(std::string(reason.empty() ? "on_login has refused it" : reason));
}

bool LoginAnswer::over() const noexcept { return state_->decision.over(); }

std::string_view LoginAttempt::header(std::string_view of) const noexcept {
  for (const auto& [name_of, value] : headers)
    if (net::equals_ignoring_case(name_of, of)) return value;
  return {};
}

std::string_view LoginAttempt::cookie(std::string_view of) const noexcept {
  std::string_view found;
  for (const auto& [name_of, value] : headers)
    if (net::equals_ignoring_case(name_of, "Cookie"))
      if (const std::optional<std::string_view> one = net::cookie_in(value, of)) found = *one;
  return found;
}

bool ProgramAuthenticator::authenticate(const Settings&,
                                        const std::shared_ptr<const LoginRequest>& request,
                                        const LoginDecision& decision) {
  if (broker_.options.on_login == nullptr) return false;
  // The callback may use in-process clients, which is not safe in the middle of a read.
  broker_.reactors[request->reactor]->mailbox().post([this, request, decision] {
    if (decision.over()) return;
    std::string subject;
    if (const auto names = CertificateNames::read(request->certificate))
      subject = names->subject_texts.front();
    const proto::Connect& given = request->connect;
    const LoginAttempt attempt{request->cid,    transport_name(request->way),
                               request->host,   request->port,
                               given.name,      given.user,
                               given.password,  given.auth_token,
                               given.jwt,       subject,
                               request->headers};
    const CallbackScope scope;
    broker_.options.on_login(
        attempt,
        LoginAnswer(std::make_shared<const LoginAnswerState>(LoginAnswerState{
            decision, broker_.settings(), broker_.permission_sets, request->way.protocol})));
  });
  return true;
}

}  // namespace pipit
