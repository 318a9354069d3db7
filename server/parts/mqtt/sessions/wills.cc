#include "server/parts/mqtt/sessions/wills.h"

#include "protocol/to_size.h"
#include "server/accounts/lower_limit.h"
#include "server/broker/broker.h"
#include "server/broker/extensions.h"
#include "server/parts/mqtt/message_headers.h"
#include "server/parts/mqtt/own_copy.h"
#include "transport/loop.h"

namespace pipit::mqtt {

bool WillMessage::is_allowed(Reactor& reactor, const Account& account, std::string_view client_id,
                             std::string_view to) const {
  const Settings& now = reactor.settings();
  const int64_t max_payload =
      lower_limit(now.options.max_payload, reactor.broker().limits_of(account).max_payload);
  if (max_payload >= 0 && payload.size() > to_size(max_payload)) return false;
  if (const BanService* const bans = reactor.broker().bans;
      bans != nullptr &&
      !bans->login_refusal(account.name, identity.empty() ? user : identity, {}).empty())
    return false;
  if (proof != nullptr) {
    if (!proof->now(net::Loop::unix_ns()).holds || !proof->holds_with(now)) return false;
    const Result<LoginProof::Rights> rights = proof->rights(now);
    return rights && (rights.value() == nullptr || rights.value()->may_publish(to));
  }
  if (user.empty() || !now.lists_users(kMqttTcp)) return true;
  const User* const author = now.users.find_login(user);
  if (author == nullptr || &reactor.broker().accounts.get(author->account) != &account)
    return false;
  const ClientNames names{user, client_id};
  const auto rights = now.sets->for_client(now.rights_of(*author, Protocol::mqtt), &names);
  return rights == nullptr || rights->may_publish(to);
}

HeldMessage WillMessage::message(int64_t now_ms) const {
  std::string all = headers;
  if (expiry_s) mark_expiry(all, now_ms + int64_t{*expiry_s} * 1000);
  mark_response(all, reply);
  if (retain) mark_retained(all);
  HeldMessage held = own_copy(subject, reply, all, payload);
  held.message.for_client = true;
  return held;
}

}  // namespace pipit::mqtt
