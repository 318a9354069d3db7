// The part tokens: logins by nkeys, JWTs, an auth callout and OpenID providers, and operator mode.
#include <memory>
#include <utility>

#include "pipit_config.h"
#include "server/auth/logins.h"
#include "server/parts/tokens/claims_service.h"
#include "server/parts/tokens/jwt/operator_mode.h"
#include "server/parts/tokens/jwt/operator_options.h"
#include "server/parts/tokens/jwt/operator_validity.h"
#include "server/parts/tokens/openid/openid_options.h"
#include "server/parts/tokens/token_authenticators.h"
#include "server/server_part.h"

namespace pipit {
namespace {

class TokensPart final : public ServerPart {
 public:
  explicit TokensPart(PartContext& context) : broker_(context.broker) {
    Logins::of(broker_).add(token_authenticators(broker_));
  }

#if PIPIT_NKEYS
  Result<void> start(StartStep step) override {
    if (!broker_.options.operators.enabled()) return {};
    if (step == StartStep::before_ports) {
      auto opened = OperatorMode::open(broker_);
      if (!opened) return opened.take_error();
      mode_ = std::move(opened).value();
    }
    if (step == StartStep::services) service_ = std::make_unique<ClaimsService>(broker_);
    return {};
  }

  Result<void> check_reload(const Options& options) override {
    return jwt::check_operators_reload(broker_.settings()->options, options);
  }
  void prepare_reload(const Options& options) override {
    if (mode_ == nullptr) return;
    const bool renews = options.operators.jwts != broker_.settings()->options.operators.jwts;
    if (renews) mode_->claims().renew_operators(options.operators);
    mode_->claims().preload(options.operators.preload);
    // The hub's JWTs were refused while their operator had expired.
    if (renews) mode_->claims().catch_up();
  }
  // The resolver's thread applies the preloaded JWTs.
  void finish_reload(const Settings& before, const Done& done) override {
    if (before.options.operators.preload.empty() &&
        broker_.settings()->options.operators.preload.empty())
      return done();
    if (mode_ == nullptr) return done();
    mode_->claims().post([this, done] { broker_.reactors[0]->mailbox().post(done); });
  }
#endif

 private:
  Broker& broker_;
#if PIPIT_NKEYS
  // Both are null outside of operator mode.
  std::unique_ptr<OperatorMode> mode_;
  std::unique_ptr<ClaimsService> service_;
#endif
};

// Without the library for some options, validate_core() has refused them.
void validate_tokens(const Options& options, ConfigFaults& faults) {
  if (PIPIT_NKEYS || PIPIT_TLS) validate_openid(options, faults);
  if (PIPIT_NKEYS) validate_operators(options, faults);
}

constexpr PartType kTokensPart{PartId::tokens, &make_part<TokensPart>, {}, &validate_tokens};

}  // namespace

const PartType* parts::tokens() noexcept { return &kTokensPart; }

}  // namespace pipit
