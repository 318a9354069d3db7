#include "server/auth/logins.h"

#include <algorithm>
#include <utility>

#include "server/broker/reactor.h"

namespace pipit {

Logins::Logins(Broker& broker) : broker_(broker) {
  broker.logins = this;
  authenticators_ = core_authenticators(broker);
}

Logins::~Logins() {
  stop();
  broker_.logins = nullptr;
}

void Logins::add(Authenticators more) {
  for (auto& entry : more) {
    const auto behind = std::ranges::find_if(
        authenticators_, [&entry](const auto& each) { return each.first > entry.first; });
    authenticators_.insert(behind, std::move(entry));
  }
}

bool Logins::authenticate(const Settings& now, const std::shared_ptr<const LoginRequest>& request,
                          const LoginDecision& decision, AuthMethod first) const {
  return std::ranges::any_of(authenticators_, [&](const auto& entry) {
    return entry.first >= first && may_decide(now.options, request->way, entry.first) &&
           entry.second->authenticate(now, request, decision);
  });
}

void Logins::check_again(Endpoint& client, const Secret& secret, const Credentials& given) {
  if (!is_hashed(secret)) {
    if (!credentials_match(secret, given)) client.turn_away();
    return;
  }
  const Origin origin = client.origin();
  Reactor& home = *broker_.reactors[origin.reactor];
  const auto checked = [&home, origin](AuthVerdict verdict) {
    if (verdict == AuthVerdict::accepted) return;
    home.mailbox().post([&home, origin] {
      if (Endpoint* const found = home.find(origin)) found->turn_away();
    });
  };
  worker.post(secret, given, client.peer().host,
              {checked, nullptr, AuthWorker::Clock::time_point::max()});
}

void Logins::apply_account_change() {
  broker_.update_client_limits();
  for (Reactor* const reactor : broker_.reactors)
    answers->post(reactor->mailbox(), [reactor] { reactor->check_logins(); });
}

void Logins::prepare() {
  const std::shared_ptr<const Settings> now = broker_.settings();
  for (const auto& entry : authenticators_) entry.second->prepare(*now);
}

void Logins::stop() {
  answers->close();
  for (const auto& entry : authenticators_) entry.second->stop();
  worker.stop();
}

}  // namespace pipit
