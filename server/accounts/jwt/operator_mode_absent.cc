// A build without nkeys: left_out() has refused whoever asks for what rests on them, so Broker::claims stays null.
#include "server/accounts/jwt/claim_accounts.h"
#include "server/accounts/jwt/operator_mode.h"
#include "server/accounts/login_judges.h"

namespace pipit {

Result<void> begin_operator_mode(Broker&) { return {}; }
void fetch_account(Broker&, const std::string&) {}
std::shared_ptr<ClaimsDoor> open_claims_door(Broker&) { return nullptr; }
void add_key_judges(Broker&, LoginJudges&) {}

namespace jwt {

void ClaimAccounts::preload(const std::map<std::string, std::string>&) {}
ClaimAccounts::Account ClaimAccounts::known(const std::string&) const { return nullptr; }

}  // namespace jwt
}  // namespace pipit
