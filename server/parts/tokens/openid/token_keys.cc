#include "server/parts/tokens/openid/token_keys.h"

#include <algorithm>
#include <cstring>
#include <optional>
#include <utility>

#include "protocol/base64.h"
#include "protocol/json_reader.h"
#include "server/accounts/auth.h"
#include "server/crypto/nkey.h"
#include "server/files/config_encoding.h"
#include "transport/tls/tls_crypto.h"
#include "transport/tls/tls_pem.h"
#include "transport/tls/tls_signature.h"

namespace pipit::openid {
namespace {

using proto::JsonField;
using proto::JsonReader;
using proto::JsonShape;

constexpr size_t kEd25519Size = 32, kCoordinateSize = 32;
// DER has one way only to write these keys: a constant prefix, then the key itself (RFC 5480, RFC 8410).
constexpr std::string_view kP256Prefix(
    "\x30\x59\x30\x13\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07"
    "\x03\x42\x00\x04",
    27);
constexpr std::string_view kEd25519Prefix("\x30\x2a\x30\x05\x06\x03\x2b\x65\x70\x03\x21\x00", 12);

struct KeyText {
  std::string type, use, id, algorithm, curve, n, e, x, y;
  std::vector<std::string> operations;
};
constexpr JsonField<KeyText> kKeyFields[] = {
    {"kty", [](JsonReader& json, KeyText& k) { json.read(k.type); }},
    {"use", [](JsonReader& json, KeyText& k) { json.read(k.use); }},
    {"key_ops", [](JsonReader& json, KeyText& k) { json.read(k.operations); }},
    {"kid", [](JsonReader& json, KeyText& k) { json.read(k.id); }},
    {"alg", [](JsonReader& json, KeyText& k) { json.read(k.algorithm); }},
    {"crv", [](JsonReader& json, KeyText& k) { json.read(k.curve); }},
    {"n", [](JsonReader& json, KeyText& k) { json.read(k.n); }},
    {"e", [](JsonReader& json, KeyText& k) { json.read(k.e); }},
    {"x", [](JsonReader& json, KeyText& k) { json.read(k.x); }},
    {"y", [](JsonReader& json, KeyText& k) { json.read(k.y); }},
};
constexpr JsonShape<KeyText> kKeyShape{"JWK", kKeyFields};

struct KeySetText {
  proto::JsonText keys;  // as text, to tell an empty list from a missing one
  std::string address;
};
constexpr JsonField<KeySetText> kKeySetFields[] = {
    {"keys", [](JsonReader& json, KeySetText& set) { json.read(set.keys); }},
    {"jwks_uri", [](JsonReader& json, KeySetText& set) { json.read(set.address); }},
};
constexpr JsonShape<KeySetText> kKeySetShape{"JWKS", kKeySetFields};

// Returns an error text. Some web servers send the byte order mark of the file that they serve.
std::string read_key_set(std::string_view json, KeySetText& set) {
  std::string text;
  const std::string fault = decode_config(std::string(json), text);
  return fault.empty() ? proto::read_json_request(text, false, set, kKeySetShape) : fault;
}

// Some providers pad numbers with '=', although RFC 7515 omits it.
std::optional<std::string> decode_key_number(std::string_view text) {
  while (text.ends_with('=')) text.remove_suffix(1);
  return proto::base64url_decode(text);
}

// Some providers omit the leading zeros of a coordinate, and others add one as its sign.
void fit_coordinate(std::string& number) {
  number.erase(0, number.find_first_not_of('\0'));
  if (number.size() < kCoordinateSize) number.insert(0, kCoordinateSize - number.size(), '\0');
}

std::optional<TokenKey> usable(const KeyText& text) {
  if (!text.use.empty() && text.use != "sig") return std::nullopt;
  if (!text.operations.empty() &&
      std::ranges::find(text.operations, "verify") == text.operations.end())
    return std::nullopt;
  const auto made = [&text](Algorithm algorithm, std::string_view name, const std::string& first,
                            const std::string& second) -> std::optional<TokenKey> {
    if (!text.algorithm.empty() && text.algorithm != name) return std::nullopt;
    std::optional<std::string> a = decode_key_number(first), b = decode_key_number(second);
    if (!a || !b || a->empty()) return std::nullopt;
    if (algorithm == Algorithm::es256) {
      fit_coordinate(*a);
      fit_coordinate(*b);
    }
    return TokenKey{algorithm, text.id, std::move(*a), std::move(*b)};
  };
  if (text.type == "RSA") return made(Algorithm::rs256, "RS256", text.n, text.e);
  if (text.type == "EC" && text.curve == "P-256")
    return made(Algorithm::es256, "ES256", text.x, text.y);
  if (text.type == "OKP" && text.curve == "Ed25519")
    return made(Algorithm::eddsa, text.algorithm == "Ed25519" ? "Ed25519" : "EdDSA", text.x, {});
  return std::nullopt;
}

std::optional<TokenKey> key_in_der(const std::string& der) {
  if (der.starts_with(kP256Prefix) && der.size() == kP256Prefix.size() + 2 * kCoordinateSize)
    return TokenKey{Algorithm::es256,
                    {},
                    der.substr(kP256Prefix.size(), kCoordinateSize),
                    der.substr(kP256Prefix.size() + kCoordinateSize)};
  if (der.starts_with(kEd25519Prefix) && der.size() == kEd25519Prefix.size() + kEd25519Size)
    return TokenKey{Algorithm::eddsa, {}, der.substr(kEd25519Prefix.size()), {}};
  std::optional<net::RsaNumbers> rsa = net::parse_rsa_public_key(der);
  if (!rsa) return std::nullopt;
  return TokenKey{Algorithm::rs256, {}, std::move(rsa->modulus), std::move(rsa->exponent)};
}

}  // namespace

Result<std::vector<TokenKey>> parse_pem_keys(std::string_view text) {
  const auto refused = [](std::string why) {
    return Error{Errc::invalid_argument, 0, "openid::parse_pem_keys", std::move(why)};
  };
  std::vector<TokenKey> keys;
  for (const net::PemBlock& block : net::pem_blocks(text)) {
    const std::string named = "PEM block " + std::to_string(keys.size() + 1);
    if (!block.name.ends_with("PUBLIC KEY"))
      return refused(named + " is a " + std::string(block.name) + ", not a PUBLIC KEY");
    std::optional<TokenKey> key = key_in_der(block.der);
    if (!key)
      return refused(
          named + " is not a key for RSA (2048 to 8192 bits), P-256 or Ed25519" +
          (net::signatures_built() ? "" : ", or needs TLS, which this build leaves out"));
    keys.push_back(std::move(*key));
  }
  if (keys.empty() || net::is_pem_cut_off(text)) return refused("a PEM block has no end");
  return keys;
}

Result<std::vector<TokenKey>> parse_keys(std::string_view json, bool may_be_empty) {
  const auto refused = [](std::string why) {
    return Error{Errc::invalid_argument, 0, "openid::parse_keys", std::move(why)};
  };
  KeySetText set;
  const std::string fault = read_key_set(json, set);
  if (!fault.empty()) return refused("invalid JWKS: " + fault);
  std::vector<TokenKey> keys;
  const bool has_list = set.keys.text.starts_with('[');
  std::vector<proto::JsonText> listed;
  if (has_list) JsonReader(set.keys.text, false).read(listed);
  for (const proto::JsonText& one : listed) {
    KeyText text;
    JsonReader reader(one.text, false);
    reader.read(text, kKeyShape);
    if (!reader.fault().empty()) continue;
    if (std::optional<TokenKey> key = usable(text)) keys.push_back(std::move(*key));
  }
  if (keys.empty() && !(has_list && may_be_empty))
    return refused("expected a JWKS with a key for RS256, ES256 or EdDSA");
  return keys;
}

std::string keys_address(std::string_view json) {
  KeySetText set;
  const std::string fault = read_key_set(json, set);
  return fault.empty() && set.keys.text.find('{') == std::string::npos ? set.address
                                                                       : std::string();
}

bool verify(const TokenKey& key, std::string_view data, std::string_view signature) {
  switch (key.algorithm) {
    case Algorithm::rs256:
    case Algorithm::es256:
      if (key.parsed == nullptr)
        key.parsed = key.algorithm == Algorithm::rs256
                         ? net::parse_rs256_key(key.first, key.second)
                         : net::parse_es256_key(key.first, key.second);
      return key.parsed != nullptr && key.parsed->verify(data, signature);
    case Algorithm::hs256: {
      const std::optional<net::Key256> mac = net::hmac_sha256(key.first, data);
      return mac && equal_constant_time({reinterpret_cast<const char*>(mac->data()), mac->size()},
                                        signature);
    }
    case Algorithm::eddsa: {
      if (key.first.size() != kEd25519Size) return false;
      nkey::PublicKey ed25519{nkey::Kind::user, {}};
      std::memcpy(ed25519.bytes.data(), key.first.data(), kEd25519Size);
      return nkey::verify(ed25519, data, signature);
    }
  }
  return false;
}

}  // namespace pipit::openid
