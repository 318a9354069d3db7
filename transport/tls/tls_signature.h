// Verifies token signatures (RFC 7518) with the TLS library. Numbers are big-endian, as in a
// decoded JWKS key. The functions may run on any thread. Parsing a key or checking a signature takes
// 30 us to a few milliseconds, so do neither on a reactor.
#pragma once
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace pipit::net {

// False in a build without a TLS library, which rejects all signatures.
bool signatures_built();

struct RsaNumbers {
  std::string modulus, exponent;
};
// Parses a DER SubjectPublicKeyInfo or PKCS #1 RSAPublicKey; nullopt unless it is an RSA key of 2048 to 8192 bits.
std::optional<RsaNumbers> parse_rsa_public_key(std::string_view encoded);

// A public key in the TLS library's own form. One thread at a time, because mbed TLS caches intermediate results in it.
class SignatureKey {
 public:
  virtual ~SignatureKey() = default;
  virtual bool verify(std::string_view data, std::string_view signature) = 0;
};

// RS256: RSASSA-PKCS1-v1_5 with SHA-256. Null unless the key is valid and has 2048 to 8192 bits.
std::unique_ptr<SignatureKey> parse_rs256_key(std::string_view modulus, std::string_view exponent);

// ES256: ECDSA on P-256 with SHA-256. Coordinates have 32 bytes each, a signature has 64. Null unless the point is on the curve.
std::unique_ptr<SignatureKey> parse_es256_key(std::string_view x, std::string_view y);

}  // namespace pipit::net
