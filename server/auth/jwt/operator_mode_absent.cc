// A build without nkeys: left_out() has refused whoever asks for what rests on them, so Logins::claims stays null.
#include "server/auth/authenticators.h"
#include "server/auth/jwt/claim_accounts.h"
#include "server/auth/jwt/operator_mode.h"

namespace pipit {

Result<void> begin_operator_mode(Broker&) { return {}; }
void fetch_account(Broker&, const std::string&) {}
void catch_up_with_hub(Broker&) {}
void add_key_authenticators(Broker&, Authenticators&) {}

namespace jwt {

void ClaimAccounts::preload(const std::map<std::string, std::string>&) {}
ClaimAccounts::Account ClaimAccounts::known(const std::string&) const { return nullptr; }

}  // namespace jwt
}  // namespace pipit
