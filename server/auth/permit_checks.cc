#include "server/auth/permit_checks.h"

#include <memory>
#include <optional>
#include <string>

#include "server/accounts/permission_template.h"
#include "server/auth/logins.h"
#include "server/broker/broker.h"
#include "transport/loop.h"

namespace pipit {
namespace {

// Repeats have their own bucket, so that they do not delay acknowledgements. No account name begins with a newline.
std::string key_of_payer(const proto::Permit& permit) { return "\nrepeats " + permit.rate.payer; }

RateLimits limits_of_payer(const Broker& broker, const proto::Permit& permit) {
  const proto::Permit::Rate rate = broker.permits.rate_of(permit);
  return {rate.msgs, rate.bytes};
}

}  // namespace

bool may_run_schedule(const Broker& broker, const proto::Permit& permit, std::string_view source) {
  const Permits::Verdict verdict = broker.permits.check(permit, source);
  if (verdict != Permits::Verdict::absent) return verdict == Permits::Verdict::holds;
  const std::shared_ptr<const Settings> settings = broker.settings();
  const std::string_view name = Permits::identity_in(permit.user);
  const User* const user = settings->users.find_login(name);
  if (user == nullptr) return false;
  const std::string_view account =
      user->account.empty() ? Accounts::kGlobal : std::string_view(user->account);
  if (Permits::user_of(account, name) != permit.user ||
      (broker.bans != nullptr && !broker.bans->login_refusal(account, name, std::nullopt).empty()))
    return false;
  const ClientNames names{name, {}};
  const auto rights =
      broker.permission_sets->for_client(settings->rights_of(*user, Protocol::nats), &names);
  return rights == nullptr || Permits::allows(*rights, permit, source);
}

int64_t charge_repeat(const Broker& broker, const proto::Permit& permit, size_t bytes) {
  const RateLimits limits = limits_of_payer(broker, permit);
  if (!limits.any()) return 0;
  const int64_t now_ns = net::Loop::now_ns();
  return Logins::of(broker)
      .abuse.bucket_of(key_of_payer(permit), now_ns)
      ->take(limits, bytes, now_ns);
}

int64_t charge_history(const Broker& broker, const proto::Permit& permit, const HistoryRange& range,
                       size_t bytes) {
  const RateLimits limits = limits_of_payer(broker, permit);
  if (!limits.any()) return 0;
  AbuseGuard& guard = Logins::of(broker).abuse;
  const std::string key = key_of_payer(permit);
  const int64_t now_ns = net::Loop::now_ns();
  const int64_t wait_ns = guard.history_wait_ns(key, range, now_ns);
  guard.count_history(key, limits, range, 1, bytes, now_ns);
  return wait_ns;
}

}  // namespace pipit
