// Signatures of tokens (RFC 7518), checked by the TLS library. Numbers are big-endian, as a key of a
// JWKS has them once its base64url is undone. Any thread, no state; a check takes 50 us to a few
// milliseconds, so it is nothing for a reactor.
#pragma once
#include <optional>
#include <string>
#include <string_view>

namespace pipit::net {

// False: this was built without a TLS library, and no signature is right.
bool signatures_built();

struct RsaNumbers {
  std::string modulus, exponent;
};
// Reads a SubjectPublicKeyInfo or an RSAPublicKey of PKCS #1, in DER. Nothing: it is no RSA key of 2048 to 8192 bits.
std::optional<RsaNumbers> parse_rsa_public_key(std::string_view encoded);

// RS256: RSASSA-PKCS1-v1_5 with SHA-256. Keys of 2048 to 8192 bits; with others none is right.
bool verify_rs256(std::string_view modulus, std::string_view exponent, std::string_view data,
                  std::string_view signature);

// ES256: ECDSA on P-256 with SHA-256. Coordinates have 32 bytes each, a signature has 64.
bool verify_es256(std::string_view x, std::string_view y, std::string_view data,
                  std::string_view signature);

}  // namespace pipit::net
