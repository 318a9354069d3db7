#include "server/leaf/leaf_certificate.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/accounts/certificate_users.h"

namespace pipit {
namespace {

// Returns the leaf node user that the certificate maps to, or an empty name if there is none.
std::string leaf_user_of(const Settings& settings, Wire wire, std::string_view certificate) {
  const std::optional<CertificateNames> names = CertificateNames::read(certificate);
  if (!names) return {};
  Options known;
  known.tls.verify_and_map = true;
  std::vector<User>& users = known.authorization.users;
  const auto add = [&users](const std::string& name) {
    if (!name.empty()) users.emplace_back().name = name;
  };
  if (settings.has_leaf_users(wire)) {
    for (const LeafUser& user : settings.options.leafnodes.users) add(user.name);
  } else {
    for (const User& user : settings.options.authorization.users)
      if (may_use(user, wire)) add(user.name);
  }
  return CertificateUsers(known).find(*names, Users(users), wire);
}

}  // namespace

bool name_by_certificate(const Settings& settings, Wire wire, std::string_view certificate,
                         proto::Connect& shown) {
  const Options& options = settings.options;
  const std::vector<LeafUser>& own = options.leafnodes.users;
  if (!options.leafnodes.tls.verify_and_map || (own.empty() && settings.users.empty())) return true;
  if (!shown.nkey.empty() && settings.login(wire, {{}, {}, {}, shown.nkey}).key) return true;
  if (std::string user = leaf_user_of(settings, wire, certificate); !user.empty()) {
    shown.user = std::move(user);
    return true;
  }
  // As in nats-server, a single user of `leafnodes` logs in by his password, and a service decides about unknown ones.
  return (own.size() == 1 && !own.front().password.empty()) ||
         (options.auth_callout.enabled() && !settings.login(wire, {shown.user, {}, {}}).known);
}

}  // namespace pipit
