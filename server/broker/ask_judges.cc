#include "server/broker/ask_judges.h"

#include <utility>

#include "server/broker/broker.h"
#include "server/broker/reactor.h"

namespace pipit {

LoginDecision ask_judges(Reactor& home, const Origin& self, const LoginRequestRef& request,
                         LaterVerdict later) {
  const Settings& rules = home.settings();
  // `home` is gone where `answers` have ended.
  LoginDecision decision([&home, self, request, later = std::move(later),
                          version = rules.login_version,
                          answers = home.broker().login_answers](const AuthResult& verdict) {
    answers->post(home.mailbox(), [&home, self, request, later, version, verdict] {
      if (Endpoint* const client = home.find(self))
        later(*client, request, home.settings().login_version == version ? &verdict : nullptr);
    });
  });
  for (const auto& judge : home.broker().authenticators)
    if (judge->authenticate(rules, request, decision)) break;
  return decision;
}

}  // namespace pipit
