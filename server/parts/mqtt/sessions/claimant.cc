#include "server/parts/mqtt/sessions/claimant.h"

#include <algorithm>
#include <span>
#include <vector>

#include "protocol/quote.h"
#include "protocol/subject.h"
#include "server/parts/mqtt/sessions/filters.h"
#include "server/parts/mqtt/sessions/session_permissions.h"

namespace pipit::mqtt {
namespace {

bool is_owner(const Claimant& claimant, const Session& session) {
  const std::string_view identity = session.access.identity();
  if (!identity.empty() && identity == claimant.identity) return true;
  const std::optional<ConfiguredLogin> login = session.access.login();
  if (!login || !claimant.login || login->user != claimant.login->user) return false;
  if (login->way == claimant.login->way) return true;
  if (!identity.empty()) return false;
  if (!claimant.identity.empty() && !login->user.empty()) return true;
  // Anybody can be anonymous or use an unchecked name, and another listener may give that more permissions.
  const auto theirs =
      configured_permissions(*claimant.settings, *login, session.client_id, claimant.account);
  return theirs && *theirs != nullptr &&
         (*theirs)->permissions() == claimant.permissions->permissions();
}

bool could_be_owner(const ReadRules& rules, const Session& session) {
  const std::span<const std::string> readable = session.access.readable();
  return std::ranges::all_of(session.subscriptions, [&](const SessionSubscription& sub) {
    const std::vector<QueueFilter> wishes = queue_filters_of(sub.filter);
    if (wishes.empty()) return true;
    const QueueFilter& wish = wishes.front();
    if (readable.empty() || !wish.group.empty()) return rules.allow(wish);
    // With `filter_subscriptions`, the filter may be wider than the owner's permissions.
    return std::ranges::all_of(readable, [&](const std::string& pattern) {
      return !proto::collide(pattern, wish.pattern) ||
             rules.allow({common_pattern(pattern, wish.pattern), {}});
    });
  });
}

bool may_receive_all(const ReadRules& rules, const SessionSubscription& sub) {
  std::vector<QueueFilter> wishes = queue_filters_of(sub.filter);
  if (sub.is_parent_denied && wishes.size() > 1) wishes.pop_back();
  return std::ranges::all_of(wishes, [&](const QueueFilter& wish) { return rules.cover(wish); });
}

std::string owner_text(const SessionAccess& access) {
  if (!access.identity().empty()) return "user " + proto::quoted(access.identity());
  const std::optional<ConfiguredLogin> login = access.login();
  if (!login) return "an unknown user";
  return login->user.empty() ? "an anonymous client" : "user " + proto::quoted(login->user);
}

}  // namespace

std::string Claimant::refusal_of(const Session& session) const {
  if (is_owner(*this, session)) return {};
  const ReadRules rules(*permissions);
  if (session.access.identity().empty() && !session.access.login() &&
      could_be_owner(rules, session))
    return {};
  const auto forbidden = std::ranges::find_if_not(
      session.subscriptions, [&](const auto& sub) { return may_receive_all(rules, sub); });
  std::string why = "it has no filters";
  if (forbidden != session.subscriptions.end())
    why = "this user may not receive all of " + proto::quoted(forbidden->filter);
  else if (!session.subscriptions.empty())
    return {};
  return "its client id has a stored session of " + owner_text(session.access) + ", and " + why +
         "; use another client id, or end the session with a clean start of its owner or of an "
         "unrestricted user";
}

bool Claimant::is_same_user(const Claimant& other) const {
  return identity == other.identity && login == other.login &&
         (!identity.empty() || permissions == other.permissions);
}

void note_user(Session& session, bool resumes, const Claimant& user) {
  SessionAccess& access = session.access;
  const bool is_unrestricted = user.permissions == nullptr;
  if (const std::optional<ConfiguredLogin> former = access.login();
      resumes && is_unrestricted && former && access.identity().empty()) {
    const auto theirs =
        configured_permissions(*user.settings, *former, session.client_id, user.account);
    if (theirs && *theirs != nullptr) return;
  }
  access.set_login(user.login);
  if (!resumes || access.identity().empty() || !(is_unrestricted || user.login))
    access.set_identity(user.identity);
}

}  // namespace pipit::mqtt
