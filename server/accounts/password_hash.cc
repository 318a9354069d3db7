#include "server/accounts/password_hash.h"

#include <sha2.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>

#include "pipit_config.h"
#include "protocol/base64.h"
#include "server/accounts/auth.h"
#include "transport/tls/tls_crypto.h"
#if PIPIT_BCRYPT
#include <crypt.h>
#endif

namespace pipit {
namespace {

constexpr std::array<std::string_view, 4> kBcryptPrefixes = {"$2a$", "$2b$", "$2x$", "$2y$"};
// The hash prefixes of crypt(3), htpasswd, LDAP, and common password libraries and plugins.
constexpr std::array<std::string_view, 16> kUnsupportedHashPrefixes = {
    "$1$",    "$5$",     "$6$",      "$7$",     "$y$",     "$gy$",       "$md5", "$sha1$",
    "$apr1$", "$argon2", "$scrypt$", "$pbkdf2", "PBKDF2$", "pbkdf2_sha", "{SHA", "{SSHA"};

struct MosquittoHash {
  uint32_t iterations = 0;  // 0: "$6$"
  std::string salt, digest;
};

// `text` has one of Mosquitto's forms. Nothing if a field is malformed or out of range.
std::optional<MosquittoHash> parse_mosquitto_hash(std::string_view text) {
  const auto pop_field = [&text] {
    const std::string_view field = text.substr(0, text.find('$'));
    text.remove_prefix(std::min(field.size() + 1, text.size()));
    return field;
  };
  pop_field();
  MosquittoHash hash;
  if (pop_field() == "7") {
    const std::string_view digits = pop_field();
    std::from_chars(digits.data(), digits.data() + digits.size(), hash.iterations);
    if (hash.iterations == 0 || hash.iterations > kMaxPbkdf2Iterations) return std::nullopt;
  }
  hash.salt = proto::base64_decode(pop_field()).value_or("");
  hash.digest = proto::base64_decode(text).value_or("");
  if (hash.salt.empty() || hash.digest.size() != net::kSha512Size) return std::nullopt;
  return hash;
}

std::string sha512(std::string_view bytes) {
  SHA2_CTX context;
  SHA512Init(&context);
  SHA512Update(&context, reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size());
  std::string digest(SHA512_DIGEST_LENGTH, '\0');
  SHA512Final(reinterpret_cast<uint8_t*>(digest.data()), &context);
  return digest;
}

bool mosquitto_matches(const std::string& configured, const std::string& given) {
  const std::optional<MosquittoHash> hash = parse_mosquitto_hash(configured);
  if (!hash) return false;
  const std::optional<std::string> digest =
      hash->iterations == 0 ? sha512(given + hash->salt)
                            : net::pbkdf2_sha512(given, hash->salt, hash->iterations);
  return digest && equal_constant_time(hash->digest, *digest);
}

bool bcrypt_matches([[maybe_unused]] const std::string& configured,
                    [[maybe_unused]] const std::string& given) {
#if PIPIT_BCRYPT
  crypt_data data{};
  // crypt_r is unsuitable: it reports failures as strings, and its sanitizer interceptor is broken.
  const char* hash = crypt_rn(given.c_str(), configured.c_str(), &data, sizeof data);
  return hash != nullptr && equal_constant_time(configured, hash);
#else
  return false;
#endif
}

}  // namespace

PasswordForm password_form(std::string_view configured) {
  const auto begins = [&](std::string_view prefix) {
    return configured.size() > prefix.size() && configured.starts_with(prefix);
  };
  if (std::ranges::any_of(kBcryptPrefixes, begins)) return PasswordForm::bcrypt;
  if (std::ranges::none_of(kUnsupportedHashPrefixes, begins)) return PasswordForm::plain;
  // crypt(3) uses "$6$" and "$7$", too, but pads nothing, and its "$7$" has one field less.
  const auto fields = std::ranges::count(configured, '$');
  if (begins("$6$") && fields == 3 && configured.ends_with('='))
    return PasswordForm::mosquitto_sha512;
  if (begins("$7$") && fields == 4 &&
      configured[configured.find_first_not_of("0123456789", 3)] == '$')
    return PasswordForm::mosquitto_pbkdf2;
  return PasswordForm::unsupported_hash;
}

bool is_password_hash(std::string_view configured) {
  const PasswordForm form = password_form(configured);
  return form != PasswordForm::plain && form != PasswordForm::unsupported_hash;
}

std::string mosquitto_hash_error(std::string_view configured) {
  const PasswordForm form = password_form(configured);
  if (form == PasswordForm::mosquitto_sha512 && !parse_mosquitto_hash(configured))
    return "a $6$ hash of Mosquitto needs a salt and a digest of 64 bytes, both in base64";
  if (form != PasswordForm::mosquitto_pbkdf2) return {};
  if (!parse_mosquitto_hash(configured))
    return "a $7$ hash of Mosquitto needs 1 to " + std::to_string(kMaxPbkdf2Iterations) +
           " iterations, a salt and a digest of 64 bytes, both in base64";
  const std::string error = net::crypto_library_error();
  return error.empty() ? "" : "a $7$ hash of Mosquitto cannot be verified: " + error;
}

bool password_matches(const std::string& configured, const std::string& given) {
  if (!is_password_hash(configured)) return equal_constant_time(configured, given);
  // bcrypt would stop at a NUL, and PBKDF2 ignores NULs at the end.
  if (given.find('\0') != std::string::npos) return false;
  return password_form(configured) == PasswordForm::bcrypt ? bcrypt_matches(configured, given)
                                                           : mosquitto_matches(configured, given);
}

}  // namespace pipit
