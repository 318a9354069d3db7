// Bytes as a token, as a file of credentials, as a key, as a time zone; and, signed so that they get
// further, as what a JWT says of a user, an account and an operator.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "protocol/credentials_file.h"
#include "protocol/json_syntax.h"
#include "server/accounts/tokens/operator_claims.h"
#include "server/crypto/nkey.h"
#include "server/parts/tokens/jwt/account_claims.h"
#include "server/parts/tokens/jwt/user_claims.h"

using namespace pipit;

namespace {

const char* const kOperatorSeed = "SOAACAIBAEAQCAIBAEAQCAIBAEAQCAIBAEAQCAIBAEAQCAIBAEAQCAIATA";
const char* const kAccountSeed = "SAAAGAYDAMBQGAYDAMBQGAYDAMBQGAYDAMBQGAYDAMBQGAYDAMBQGAZS54";

void say_of_everybody(std::string_view text) {
  if (!nkey::built() || !text.starts_with('{') || !text.ends_with('}')) return;
  const proto::JsonScan scan = proto::scan_json(text);
  if (scan.end != proto::JsonScan::End::value || scan.size != text.size()) return;
  static const auto birds = nkey::KeyPair::from_seed(kOperatorSeed);
  static const auto wren = nkey::KeyPair::from_seed(kAccountSeed);
  jwt::Claims claims;
  claims.nats = text;
  claims.type = jwt::kUser;
  if (const auto user = jwt::decode_user(jwt::encode(claims, *wren, 1))) {
    jwt::allowed_until(user.value().terms, 1'800'000'000);
    jwt::source_allowed(user.value().terms, "127.0.0.1");
    const auto filled = jwt::filled_in(user.value().terms, {"a", "b", "c", "d", {"x:y"}, {}});
    if (filled) filled.value().permissions();
  }
  claims.type = jwt::kAccount;
  claims.subject = wren->public_text();
  static_cast<void>(jwt::decode_account(jwt::encode(claims, *birds, 1)));
  claims.type = jwt::kOperator;
  claims.subject = birds->public_text();
  static_cast<void>(jwt::decode_operator(jwt::encode(claims, *birds, 1)));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  static_cast<void>(jwt::decode(text));
  const auto file = pipit::proto::read_credentials(text);
  static_cast<void>(jwt::decode(file.jwt));
  nkey::KeyPair::from_seed(file.seed);
  if (const auto key = nkey::parse_public(text);
      key && nkey::write_public(*key).size() != text.size())
    __builtin_trap();
  say_of_everybody(text);
  return 0;
}
