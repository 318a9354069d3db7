#include "server/accounts/tokens/operator_claims.h"

#include <utility>

#include "protocol/json_reader.h"
#include "protocol/quote.h"

namespace pipit::jwt {
namespace {

using proto::JsonField;
using proto::JsonReader;
using proto::JsonShape;

constexpr JsonField<OperatorClaims> kOperatorFields[] = {
    {"signing_keys", [](JsonReader& json, OperatorClaims& o) { json.read(o.signing_keys); }},
    {"system_account", [](JsonReader& json, OperatorClaims& o) { json.read(o.system_account); }},
    {"account_server_url",
     [](JsonReader& json, OperatorClaims& o) { json.read(o.account_server_url); }},
    {"assert_server_version",
     [](JsonReader& json, OperatorClaims& o) { json.read(o.min_server_version); }},
    {"strict_signing_key_usage", [](JsonReader& json, OperatorClaims& o) { json.read(o.strict); }},
};
constexpr JsonShape<OperatorClaims> kOperatorShape{"Operator", kOperatorFields};

}  // namespace

Result<OperatorClaims> decode_operator(std::string_view token) {
  const auto bad = [](const std::string& text) {
    return Error{Errc::invalid_argument, 0, "jwt::decode_operator",
                 "the JWT of an operator: " + text};
  };
  Result<Claims> claims = decode(token, kOperator);
  if (!claims) return claims.take_error();
  OperatorClaims out;
  out.claims = std::move(claims).value();
  JsonReader json(out.claims.nats, false);
  json.read(out, kOperatorShape);
  if (!json.fault().empty()) return bad(json.fault());
  if (!nkey::is_public(out.claims.subject, nkey::Kind::operators))
    return bad("its subject is not an operator key");
  for (const std::string& key : out.signing_keys)
    if (!nkey::is_public(key, nkey::Kind::operators))
      return bad(proto::quoted(key) + " is not an operator key");
  if (!out.system_account.empty() && !nkey::is_public(out.system_account, nkey::Kind::account))
    return bad(proto::quoted(out.system_account) + " is not an account key");
  out.claims.nats.clear();  // already parsed
  return out;
}

Trust::Trust(const OperatorOptions& options) {
  for (const std::string& key : options.trusted_keys) keys_.emplace(key, false);
  for (const std::string& token : options.jwts) {
    const Result<OperatorClaims> decoded = decode_operator(token);
    if (!decoded) continue;
    const OperatorClaims& o = decoded.value();
    if (!o.strict) keys_.emplace(o.claims.subject, false);
    for (const std::string& key : o.signing_keys)
      if (key != o.claims.subject) keys_.emplace(key, o.strict);
  }
}

}  // namespace pipit::jwt
