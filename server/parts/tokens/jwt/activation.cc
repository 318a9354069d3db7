#include "server/parts/tokens/jwt/activation.h"

#include <map>
#include <utility>
#include <vector>

#include "protocol/json_reader.h"
#include "protocol/subject.h"

namespace pipit::jwt {
namespace {

using proto::JsonField;
using proto::JsonReader;
using proto::JsonShape;

constexpr const char* kOfAnother = "its activation token was issued by another account";

struct Activation {
  std::string subject, kind, type;
};
constexpr JsonField<Activation> kActivationFields[] = {
    {"subject", [](JsonReader& json, Activation& a) { json.read(a.subject); }},
    {"kind", [](JsonReader& json, Activation& a) { json.read(a.kind); }},
    {"type", [](JsonReader& json, Activation& a) { json.read(a.type); }},
};
constexpr JsonShape<Activation> kActivationShape{"Activation", kActivationFields};

// The export that requires a token for `subject`, or null. Other matching exports list the accounts
// that need no token, and are checked elsewhere.
template <class Export>
const Export* export_of(const std::vector<Export>& exports, std::string_view subject) {
  const Export* best = nullptr;
  for (const Export& e : exports) {
    if (!e.token_required) continue;
    if (e.subject == subject) return &e;
    if (best == nullptr && proto::is_subset(subject, e.subject)) best = &e;
  }
  return best;
}

template <class Export>
std::string fault_of(const std::vector<Export>& exports,
                     const std::map<std::string, Revocations>& revocations,
                     const AccountClaims& source, const AccountClaims& importer,
                     std::string_view subject, std::string_view token, bool stream, int64_t now) {
  const Export* const from = export_of(exports, subject);
  if (from == nullptr) return {};
  if (token.empty()) return "it needs an activation token";
  const std::string& account = source.claims.subject;
  const Result<Claims> decoded =
      decode_activation(token, account, importer.claims.subject, subject, stream);
  if (!decoded) return decoded.error().text;
  const Claims& claims = decoded.value();
  const auto signer = source.signing_keys.find(claims.issuer);
  if (signer == source.signing_keys.end() && claims.issuer != account) return kOfAnother;
  if (signer != source.signing_keys.end() && signer->second)
    return "its activation token is signed by a scoped key, which may only sign users";
  if (source.strict && claims.issuer == account)
    return "its activation token has to be signed by a signing key of the account";
  if (!is_in_force(claims, now)) return "its activation token has expired";
  const auto revoked = revocations.find(from->subject);
  if (revoked != revocations.end() && is_revoked(revoked->second, claims.subject, claims.issued_at))
    return "its activation token is revoked";
  return {};
}

}  // namespace

Result<Claims> decode_activation(std::string_view token, std::string_view exporter,
                                 std::string_view importer, std::string_view subject, bool stream) {
  const auto bad = [](std::string text) {
    return Error{Errc::invalid_argument, 0, "jwt::decode_activation", std::move(text)};
  };
  Result<Claims> decoded = decode(token, kActivation);
  if (!decoded) return decoded;
  const Claims& claims = decoded.value();
  Activation activation;
  JsonReader json(claims.nats, false);
  json.read(activation, kActivationShape);
  if (!json.fault().empty()) return bad(json.fault());
  if ((claims.issuer_account.empty() ? claims.issuer : claims.issuer_account) != exporter)
    return bad(kOfAnother);
  if (claims.subject != importer) return bad("its activation token is for another account");
  // In version 2 "type" is that of the token.
  const std::string& granted = claims.version == 1 ? activation.type : activation.kind;
  if (granted != (stream ? "stream" : "service") || !proto::is_subset(subject, activation.subject))
    return bad("its activation token is for another subject");
  return decoded;
}

int64_t next_expiry(const AccountClaims& account, int64_t now) {
  int64_t first = 0;
  const auto look = [&](const auto& imports) {
    for (const auto& import : imports) {
      if (import.token.empty()) continue;
      const Result<Claims> claims = decode(import.token, kActivation);
      if (claims && claims.value().expires > now && (first == 0 || claims.value().expires < first))
        first = claims.value().expires;
    }
  };
  look(account.options.stream_imports);
  look(account.options.service_imports);
  return first;
}

std::string import_fault(const AccountClaims& source, const AccountClaims& importer,
                         std::string_view subject, std::string_view token, bool stream,
                         int64_t now) {
  return stream ? fault_of(source.options.stream_exports, source.stream_revocations, source,
                           importer, subject, token, true, now)
                : fault_of(source.options.service_exports, source.service_revocations, source,
                           importer, subject, token, false, now);
}

}  // namespace pipit::jwt
