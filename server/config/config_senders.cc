#include "server/config/config_senders.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/quote.h"
#include "server/accounts/permission_set.h"
#include "server/accounts/user_identity.h"
#include "server/accounts/way_in.h"

namespace pipit {
namespace {

// The issuers of the login methods other than OpenID.
std::vector<std::string_view> own_issuers(const Options& options) {
  std::vector<std::string_view> issuers;
  if (options.auth_callout.enabled()) issuers.push_back(kCalloutIssuer);
  if (options.on_login != nullptr) issuers.push_back(kProgramIssuer);
  if (!options.leafnodes.users.empty()) issuers.push_back(kLeafIssuer);
  if (takes_names_from_certificates(options)) issuers.push_back(kCertificateIssuer);
  return issuers;
}

}  // namespace

void validate_senders(const Options& options, ConfigFaults& faults) {
  const auto fault = [&](const auto& field, const std::string& text) {
    faults.errors.push_back(error_at(position_of(options, field), text));
  };
  const auto check_reply = [&](const Permissions& permissions) {
    for (const std::string& pattern : permissions.reply)
      if (!is_valid_rule(pattern, false))
        fault(permissions.reply, "reply: " + proto::quoted(pattern) + " is not a valid subject");
  };
  const std::vector<std::string_view> reserved = own_issuers(options);
  std::vector<std::string_view> issuers = reserved;
  for (const OpenIdProvider& provider : options.authorization.openid) {
    const std::string& issuer = provider.issuer;
    if (issuer.find('#') != std::string::npos ||
        (!issuer.empty() && issuer != identity_of({}, issuer)))
      fault(issuer, "openid: an issuer must not contain '#' or a control character");
    if (std::ranges::find(reserved, issuer) != reserved.end())
      fault(issuer, "openid: the issuer " + proto::quoted(issuer) +
                        " is taken by the identities of another kind of login");
    issuers.emplace_back(issuer);
    check_reply(provider.permissions);
  }
  const auto check_name = [&](const std::string& name) {
    const size_t mark = name.find('#');
    if (mark != std::string::npos &&
        std::ranges::find(issuers, std::string_view(name).substr(0, mark)) != issuers.end())
      fault(name, "the user " + proto::quoted(name) + " would have the identity of a login of " +
                      proto::quoted(name.substr(0, mark)));
  };
  for (const Authorization* block :
       {&options.authorization, &options.websocket.authorization, &options.mqtt.authorization})
    check_name(block->user);
  for (const User& user : options.authorization.users) {
    check_name(user.name);
    check_reply(user.permissions);
  }
  for (const AccountOptions& account : options.account_options)
    check_reply(account.default_permissions);
}

}  // namespace pipit
