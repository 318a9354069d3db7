#include "server/parts/tokens/jwt/deletion.h"

#include <utility>

#include "protocol/json_reader.h"

namespace pipit::jwt {
namespace {

struct DeletedAccounts {
  std::vector<std::string> keys;
  bool has_list = false;  // it may be empty
};
constexpr proto::JsonField<DeletedAccounts> kDeletionFields[] = {
    {"accounts",
     [](proto::JsonReader& json, DeletedAccounts& out) {
       json.read(out.keys);
       out.has_list = true;
     }},
};
constexpr proto::JsonShape<DeletedAccounts> kDeletionShape{"GenericClaims", kDeletionFields};

// Most of these errors have nats-server's words, because tools show them.
std::string read_deletion(const ClaimAccounts& accounts, const Claims& claims,
                          std::string_view system_account, std::vector<std::string>& keys) {
  if (claims.issuer != claims.subject) return "not self signed";
  if (!accounts.trust().trusts(claims.issuer)) return "not trusted";
  if (std::string fault = accounts.operator_fault(claims.issuer); !fault.empty()) return fault;
  if (claims.not_before > unix_seconds()) return "delete claim is not yet valid";
  DeletedAccounts named;
  proto::JsonReader json(claims.nats, false);
  json.read(named, kDeletionShape);
  if (!json.fault().empty() || !named.has_list) return "malformed request";
  for (const std::string& key : named.keys) {
    if (!nkey::is_public(key, nkey::Kind::account)) return "malformed request";
    if (key == system_account) return "not allowed to delete system account";
  }
  keys = std::move(named.keys);
  return {};
}

}  // namespace

Deletion verify_deletion(const ClaimAccounts& accounts, std::string_view request,
                         std::string_view system_account) {
  Deletion deletion;
  const Result<Claims> claims = decode(request, kGeneric);
  if (!claims) {
    deletion.fault = claims.error().text;
    return deletion;
  }
  deletion.requester = claims.value().subject;
  deletion.issued_at = claims.value().issued_at;
  deletion.expires = claims.value().expires;
  const Result<void> allowed = accounts.check_algorithm(request);
  deletion.fault = allowed
                       ? read_deletion(accounts, claims.value(), system_account, deletion.accounts)
                       : allowed.error().text;
  return deletion;
}

}  // namespace pipit::jwt
