// The public keys of a provider (JWKS, RFC 7517, or PEM), and what they verify.
#pragma once
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/result.h"
#include "transport/tls/tls_signature.h"

namespace pipit::openid {

// Signature algorithms of tokens. No JWKS or PEM yields a key for hs256, so a public key cannot be abused as a shared secret.
enum class Algorithm : uint8_t { rs256, es256, eddsa, hs256 };

struct TokenKey {
  Algorithm algorithm;
  std::string id;      // "kid"; may be empty
  std::string first;   // modulus, x, or the shared secret
  std::string second;  // exponent, or y; empty for Ed25519 and HS256
  // For RS256 and ES256. The first verify() sets it, so a key that signs no token costs nothing.
  mutable std::shared_ptr<net::SignatureKey> parsed;

  bool operator==(const TokenKey& other) const {
    return algorithm == other.algorithm && id == other.id && first == other.first &&
           second == other.second;
  }
};

inline constexpr std::string_view kEmptyKeySet =
    "the key set has no key for RS256, ES256 or EdDSA, so nobody can log in with it";

// Keys of other kinds and for other uses are left out, as the RFC says, and so are those that
// cannot be read. Errc::invalid_argument: `json` is no JWKS, or none of its keys can verify a
// token and `may_be_empty` is false.
Result<std::vector<TokenKey>> parse_keys(std::string_view json, bool may_be_empty = false);

// The keys have no id. Errc::invalid_argument: a block of `text` is no public key for RS256, ES256 or EdDSA, or there is no block.
Result<std::vector<TokenKey>> parse_pem_keys(std::string_view text);

// The value of "jwks_uri" if `json` is the discovery document of a provider; empty if it is not.
std::string keys_address(std::string_view json);

// Slow: see transport/tls/tls_signature.h. One thread at a time for a key and its copies.
bool verify(const TokenKey& key, std::string_view data, std::string_view signature);

}  // namespace pipit::openid
