// The forms of a configured password or token, and their comparison with what a client sends. Any thread.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

namespace pipit {

enum class PasswordForm : uint8_t {
  plain,
  bcrypt,            // "$2a$", "$2b$", "$2x$" or "$2y$"; needs libcrypt
  mosquitto_sha512,  // "$6$salt$digest" in padded base64, unlike the "$6$" of crypt(3)
  mosquitto_pbkdf2,  // "$7$iterations$salt$digest"; needs a TLS library
  unsupported_hash,  // looks like a hash of another program, so the configuration is refused
};

// One check with this many iterations takes about a second.
inline constexpr uint32_t kMaxPbkdf2Iterations = 1'000'000;

PasswordForm password_form(std::string_view configured);

// True if `configured` is verified as a hash. That check may be slow, so it must not run on a reactor.
bool is_password_hash(std::string_view configured);

// Why no password can match this hash of Mosquitto. Empty if one can, or `configured` has another form.
std::string mosquitto_hash_error(std::string_view configured);

// Compares in constant time. A hash that is malformed, or that this build cannot verify, matches nothing.
bool password_matches(const std::string& configured, const std::string& given);

}  // namespace pipit
