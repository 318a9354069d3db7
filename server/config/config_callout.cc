#include "server/config/config_callout.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/quote.h"
#include "server/accounts/account.h"
#include "server/config/config_reader.h"
#include "server/crypto/nkey.h"

namespace pipit {
namespace {

class CalloutReader : private ConfigReader {
 public:
  CalloutReader(ConfigOrigins& origins, ConfigFaults& faults) : ConfigReader(origins, faults) {}
  void block(const ConfigValue& v, AuthCalloutOptions& out) {
    if (!expect(v, Type::map)) return;
    out = AuthCalloutOptions{};
    const auto list = [this](std::vector<std::string>& names) {
      return [this, &names](const ConfigValue& value) {
        if (expect(value, Type::array)) strings(value, names);
      };
    };
    walk(v,
         {{"issuer", text(out.issuer)},
          {"account", text(out.account)},
          {"acc", text(out.account)},
          {"auth_users", list(out.auth_users)},
          {"users", list(out.auth_users)},
          {"xkey", text(out.xkey)},
          {"key", text(out.xkey)},
          {"allowed_accounts", list(out.allowed_accounts)}},
         {}, "auth_callout");
    if (out.account.empty()) out.account = Accounts::kGlobal;
    if (out.issuer.empty()) error(v.at, "auth_callout needs an issuer");
  }
};

}  // namespace

void read_auth_callout(const ConfigValue& v, ConfigOrigins& origins, ConfigFaults& faults) {
  CalloutReader(origins, faults).block(v, origins.options.auth_callout);
}

void validate_auth_callout(const Options& options, ConfigFaults& faults) {
  const AuthCalloutOptions& callout = options.auth_callout;
  if (!callout.enabled()) return;
  const auto fault = [&](const auto& field, std::string_view text) {
    faults.errors.push_back(error_at(position_of(options, field, callout.issuer), text));
  };
  if (!nkey::is_public(callout.issuer, nkey::Kind::account))
    fault(callout.issuer, "the issuer of auth_callout has to be the public key of an account");
  if (!callout.xkey.empty() && !nkey::is_public(callout.xkey, nkey::Kind::curve))
    fault(callout.xkey, "the xkey of auth_callout has to be a public curve key");
  if (callout.auth_users.empty())
    fault(callout.auth_users, "auth_callout needs auth_users, who log in without it");
  if (options.operators.enabled())
    fault(callout.issuer, "in operator mode, configure the auth callout in the account's JWT");
  const Authorization& all = options.authorization;
  for (const std::string& user : callout.auth_users)
    if (user.empty() ||
        (user != all.user && std::ranges::none_of(all.users, [&](const User& known) {
           return known.name == user || known.nkey == user;
         })))
      faults.notices.push_back(error_at(position_of(options, callout.auth_users),
                                        "auth_callout: there is no user " + proto::quoted(user)));
  const auto exists = [&options](const std::string& account) {
    return account == Accounts::kGlobal || account == "$SYS" ||
           std::ranges::find(options.accounts, account) != options.accounts.end();
  };
  if (!exists(callout.account))
    fault(callout.account, "there is no account " + proto::quoted(callout.account));
  for (const std::string& account : callout.allowed_accounts)
    if (!exists(account))
      fault(callout.allowed_accounts, "there is no account " + proto::quoted(account));
}

}  // namespace pipit
