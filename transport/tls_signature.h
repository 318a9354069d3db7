// Verifies token signatures (RFC 7518) with the TLS library. Numbers are big-endian, as in a
// decoded JWKS key. Any thread, no state. A check takes 50 us to a few milliseconds, so do not run
// it on a reactor.
#pragma once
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

// RS256: RSASSA-PKCS1-v1_5 with SHA-256. Fails unless the key has 2048 to 8192 bits.
bool verify_rs256(std::string_view modulus, std::string_view exponent, std::string_view data,
                  std::string_view signature);

// ES256: ECDSA on P-256 with SHA-256. Coordinates have 32 bytes each, a signature has 64.
bool verify_es256(std::string_view x, std::string_view y, std::string_view data,
                  std::string_view signature);

}  // namespace pipit::net
