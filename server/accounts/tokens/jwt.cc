#include "server/accounts/tokens/jwt.h"

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/base64.h"
#include "protocol/json_reader.h"
#include "protocol/json_writer.h"
#include "protocol/quote.h"
#include "server/crypto/identity.h"
#include "transport/platform/clock.h"

namespace pipit::jwt {
namespace {

using proto::JsonField;
using proto::JsonReader;
using proto::JsonShape;

constexpr std::string_view kHeader = R"({"typ":"JWT","alg":"ed25519-nkey"})";

Error bad_token(std::string text) {
  return {Errc::invalid_argument, 0, "jwt::decode", std::move(text)};
}

struct Header {
  std::string type, algorithm;
};
constexpr JsonField<Header> kHeaderFields[] = {
    {"typ", [](JsonReader& json, Header& h) { json.read(h.type); }},
    {"alg", [](JsonReader& json, Header& h) { json.read(h.algorithm); }},
};
constexpr JsonShape<Header> kHeaderShape{"Header", kHeaderFields};

// Members of "nats" that version 1 has at the top level. Its "nats" may have a "type" with another
// meaning.
struct Generic {
  std::string type, issuer_account;
  std::vector<std::string> tags;
  int64_t version = 0;
};
constexpr JsonField<Generic> kGenericFields[] = {
    {"type", [](JsonReader& json, Generic& g) { json.read(g.type); }},
    {"tags", [](JsonReader& json, Generic& g) { json.read(g.tags); }},
    {"version", [](JsonReader& json, Generic& g) { json.read(g.version); }},
    {"issuer_account", [](JsonReader& json, Generic& g) { json.read(g.issuer_account); }},
};
constexpr JsonShape<Generic> kGenericShape{"GenericFields", kGenericFields};

constexpr JsonField<Claims> kClaimsFields[] = {
    {"aud", [](JsonReader& json, Claims& c) { json.read(c.audience); }},
    {"exp", [](JsonReader& json, Claims& c) { json.read(c.expires); }},
    {"jti", [](JsonReader& json, Claims& c) { json.read(c.id); }},
    {"iat", [](JsonReader& json, Claims& c) { json.read(c.issued_at); }},
    {"iss", [](JsonReader& json, Claims& c) { json.read(c.issuer); }},
    {"name", [](JsonReader& json, Claims& c) { json.read(c.name); }},
    {"nbf", [](JsonReader& json, Claims& c) { json.read(c.not_before); }},
    {"sub", [](JsonReader& json, Claims& c) { json.read(c.subject); }},
    {"type", [](JsonReader& json, Claims& c) { json.read(c.type); }},
    {"tags", [](JsonReader& json, Claims& c) { json.read(c.tags); }},
    {"issuer_account", [](JsonReader& json, Claims& c) { json.read(c.issuer_account); }},
    {"nats", [](JsonReader& json, Claims& c) { c.nats = json.raw(); }},
};
constexpr JsonShape<Claims> kClaimsShape{"ClaimsData", kClaimsFields};

template <class T>
std::string read_part(const std::string& text, T& out, const JsonShape<T>& shape) {
  const proto::JsonScan scan = proto::scan_json(text);
  if (scan.end != proto::JsonScan::End::value) return "it is not valid JSON";
  if (!std::all_of(text.begin() + static_cast<ptrdiff_t>(scan.size), text.end(),
                   proto::is_json_blank))
    return "unexpected data follows its JSON";
  JsonReader reader(std::string_view(text).substr(0, scan.size), false);
  reader.read(out, shape);
  return reader.fault();
}

bool may_sign(std::string_view type, nkey::Kind kind) {
  using enum nkey::Kind;
  if (type == kUser || type == kAuthorizationResponse) return kind == account;
  if (type == kAccount || type == kOperator || type == kGeneric) return kind == operators;
  if (type == kActivation) return kind == account || kind == operators;
  if (type == kAuthorizationRequest) return kind == server;
  return false;
}

}  // namespace

Result<void> check_algorithm(std::string_view token, const std::vector<std::string>& allowed) {
  const auto is_first = [](const std::string& name) { return proto::lowered(name) == "ed25519"; };
  if (allowed.empty() || std::ranges::any_of(allowed, is_first)) return {};
  Header header;
  if (const auto head = proto::base64url_decode(token.substr(0, token.find('.'))))
    (void)read_part(*head, header, kHeaderShape);
  if (!is_first(header.algorithm)) return {};
  return bad_token("the algorithm of the JWT, ed25519, is not in allowed_algorithms");
}

Result<Claims> decode(std::string_view token) {
  if (token.size() > kMaxTokenSize) return bad_token("the JWT is larger than 1 MiB");
  const size_t first = token.find('.');
  const size_t second = first == std::string_view::npos ? first : token.find('.', first + 1);
  if (second == std::string_view::npos || token.find('.', second + 1) != std::string_view::npos)
    return bad_token("a JWT must have three parts, separated by dots");
  const std::string_view signed_part = token.substr(0, second);
  const std::optional<std::string> head = proto::base64url_decode(token.substr(0, first));
  const std::optional<std::string> body =
      proto::base64url_decode(token.substr(first + 1, second - first - 1));
  const std::optional<std::string> signature = proto::base64url_decode(token.substr(second + 1));
  if (!head || !body || !signature) return bad_token("a part of the JWT is not valid base64url");

  Header header;
  if (const std::string fault = read_part(*head, header, kHeaderShape); !fault.empty())
    return bad_token("the header of the JWT: " + fault);
  const std::string algorithm = proto::lowered(header.algorithm);
  if (algorithm.starts_with("ml-dsa-"))
    return Error{Errc::not_built, 0, "jwt::decode",
                 "the JWT has a post-quantum signature (ML-DSA), which Pipit does not support; use "
                 "Ed25519 keys"};
  if (proto::lowered(header.type) != "jwt" ||
      (algorithm != "ed25519-nkey" && algorithm != "ed25519"))
    return bad_token("the algorithm of the JWT is not ed25519-nkey");

  Claims claims;
  if (const std::string fault = read_part(*body, claims, kClaimsShape); !fault.empty())
    return bad_token("the claims of the JWT: " + fault);
  Generic generic;
  if (const std::string fault = read_part(claims.nats, generic, kGenericShape); !fault.empty())
    return bad_token("the claims of the JWT: " + fault);
  if (claims.type.empty()) {
    if (generic.version > 2) return bad_token("the JWT has a newer version than Pipit supports");
    claims.type = std::move(generic.type);
    claims.tags = std::move(generic.tags);
    claims.issuer_account = std::move(generic.issuer_account);
    claims.version = static_cast<int>(std::max<int64_t>(generic.version, 0));
  } else {
    claims.version = 1;
  }
  const std::optional<nkey::PublicKey> issuer = nkey::parse_public(claims.issuer);
  if (!issuer || !may_sign(claims.type, issuer->kind))
    return bad_token("the issuer of the JWT may not sign its type, " + proto::quoted(claims.type));
  // The first version signed the claims alone.
  if (!nkey::verify(*issuer, claims.version <= 1 ? signed_part.substr(first + 1) : signed_part,
                    *signature))
    return bad_token("the signature of the JWT is wrong");
  return claims;
}

Result<Claims> decode(std::string_view token, std::string_view type) {
  Result<Claims> claims = decode(token);
  if (claims && claims.value().type != type)
    return bad_token("the JWT has the type " + proto::quoted(claims.value().type) + ", not " +
                     proto::quoted(type));
  return claims;
}

std::string encode(const Claims& claims, const nkey::KeyPair& issuer, int64_t now) {
  std::string body;
  proto::JsonWriter w(body);
  w.begin_object();
  if (!claims.audience.empty()) w.field("aud", claims.audience);
  if (claims.expires != 0) w.field("exp", claims.expires);
  w.field("jti", claims.id.empty() ? make_unique_id() : claims.id);
  w.field("iat", now).field("iss", issuer.public_text());
  if (!claims.name.empty()) w.field("name", claims.name);
  if (claims.not_before != 0) w.field("nbf", claims.not_before);
  w.field("sub", claims.subject).end_object();

  std::string common;
  proto::JsonWriter c(common);
  c.begin_object();
  if (!claims.tags.empty()) {
    c.key("tags").begin_array();
    for (const std::string& tag : claims.tags) c.value(tag);
    c.end_array();
  }
  c.field("type", claims.type).field("version", 2).end_object();

  // {"iss":...} and {"pub":...} and {"type":...} become {"iss":...,"nats":{"pub":...,"type":...}}.
  PIPIT_ASSERT(claims.nats.starts_with('{') && claims.nats.ends_with('}'));
  body.pop_back();
  body.append(R"(,"nats":)").append(claims.nats, 0, claims.nats.size() - 1);
  if (claims.nats.find_first_not_of(" \t\r\n", 1) != claims.nats.size() - 1) body += ',';
  body.append(common, 1).append("}");

  std::string token = proto::base64url_encode(kHeader) + '.' + proto::base64url_encode(body);
  const std::string signature = proto::base64url_encode(issuer.sign(token));
  return token.append(".").append(signature);
}

int64_t unix_seconds() { return net::unix_clock_ns() / 1'000'000'000; }

bool holds_at(const Claims& claims, int64_t now) {
  return (claims.expires == 0 || now <= claims.expires) &&
         (claims.not_before <= 0 || claims.not_before <= now);
}

}  // namespace pipit::jwt
