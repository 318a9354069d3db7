// Proves the calls into each TLS library by published examples: NIST SP 800-38A and RFC 4231. The values for GCM and
// PBKDF2 were made with OpenSSL.
#include "transport/tls/tls_crypto.h"

#include <doctest/doctest.h>

#include <cstddef>
#include <string>
#include <string_view>

namespace tls_crypto_test {
namespace {

using namespace pipit::net;

std::string from_hex(std::string_view hex) {
  std::string bytes;
  for (size_t i = 0; i + 1 < hex.size(); i += 2)
    bytes += static_cast<char>(std::stoi(std::string(hex.substr(i, 2)), nullptr, 16));
  return bytes;
}

Key256 key_of(std::string_view hex) {
  const std::string bytes = from_hex(hex);
  Key256 key{};
  for (size_t i = 0; i < key.size(); ++i) key[i] = static_cast<unsigned char>(bytes[i]);
  return key;
}

TEST_CASE("counter mode of AES-256") {
  const Key256 key = key_of("603deb1015ca71be2b73aef0857d77811f352c073b6108d72d9810a30914dff4");
  const std::string counter = from_hex("f0f1f2f3f4f5f6f7f8f9fafbfcfdfeff");
  std::string text = from_hex(
      "6bc1bee22e409f96e93d7e117393172aae2d8a571e03ac9c9eb76fac45af8e51"
      "30c81c46a35ce411e5fbc1191a0a52eff69f2445df4f9b17ad2b417be66c3710");
  const std::string plain = text;
  CHECK(aes256_ctr(key, counter, text));
  CHECK(text == from_hex("601ec313775789a5b7a7f504bbf3d228f443e3ca4d62b59aca84e990cacaf5c5"
                         "2b0930daa23de94ce87017ba2d84988ddfc9c58db67aada613c2dd08457941a6"));
  CHECK(aes256_ctr(key, counter, text));
  CHECK(text == plain);
  // A text that ends inside a block gives the beginning of that block.
  std::string part = plain.substr(0, 21);
  CHECK(aes256_ctr(key, counter, part));
  CHECK(aes256_ctr(key, counter, text));
  CHECK(part == text.substr(0, 21));
  CHECK_FALSE(aes256_ctr(key, "short", text));
}

TEST_CASE("GCM with AES-256 and a nonce of 16 bytes") {
  const Key256 key = key_of("000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f");
  const std::string text = "nineteen bytes longnineteen bytes longnineteen bytes long";
  const std::string nonce = from_hex("6465666768696a6b6c6d6e6f70717273");
  std::string sealed = from_hex(
      "b6da2d34907142b6929bd4fd22a4cc09351f3faef581857fa0e57a4efb8e73ad08e1e2a30eac8da86f6a3b60721f"
      "ec50a0292184818d2b8d4775fb9021856b458280e57ec05bf4d581");
  CHECK(aes256_gcm_decrypt(key, nonce, sealed) == text);
  sealed[3] = static_cast<char>(sealed[3] ^ 1);
  CHECK_FALSE(aes256_gcm_decrypt(key, nonce, sealed));
  CHECK_FALSE(aes256_gcm_decrypt(key, nonce, "short"));
  CHECK_FALSE(aes256_gcm_decrypt(key, "short", sealed));
  // Its counter has 32 bits, and is at their end here.
  CHECK(aes256_gcm_decrypt(
            key, from_hex("e350fe4ecc9a2c77f7a77c11373e90ca"),
            from_hex("f33b84e269528768962ce95978f65e28d2b22ba4d83e03b8a49b052cd86a4ad387e2"
                     "b772adef6bca15f763793864a1ae3e76b368e589ad75ea70dd2382389446ddf3a6de"
                     "8462513686")) == text);
}

TEST_CASE("HMAC with SHA-256, by a short key and by one that is longer than a block") {
  CHECK(crypto_library_error().empty());
  CHECK(hmac_sha256("Jefe", "what do ya want for nothing?") ==
        key_of("5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843"));
  CHECK(hmac_sha256(std::string(131, '\xaa'),
                    "Test Using Larger Than Block-Size Key - Hash Key First") ==
        key_of("60e431591ee0b67f0d8a26aacbf5b77f8e0bc6213728c5140546040f0ee37f54"));
}

TEST_CASE("PBKDF2 with SHA-512") {
  CHECK(pbkdf2_sha512("password", "salt", 2) ==
        from_hex("e1d9c16aa681708a45f5c7c4e215ceb66e011a2e9f0040713f18aefdb866d53c"
                 "f76cab2868a39b9f7840edce4fef5a82be67335c77a6068e04112754f27ccf4e"));
}

}  // namespace
}  // namespace tls_crypto_test
