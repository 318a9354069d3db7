#include "server/accounts/auth.h"

#include "server/accounts/password_hash.h"

namespace pipit {

// Takes as long for a wrong first byte as for a wrong last one.
bool equal_constant_time(std::string_view a, std::string_view b) {
  unsigned difference = a.size() == b.size() ? 0 : 1;
  for (size_t i = 0; i < b.size(); ++i)
    difference |= static_cast<unsigned char>(b[i]) ^
                  static_cast<unsigned char>(a.empty() ? 0 : a[i % a.size()]);
  return difference == 0;
}

bool is_hashed(const Secret& secret) {
  return is_password_hash(secret.password) || is_password_hash(secret.token);
}

bool credentials_match(const Secret& secret, const Credentials& given) {
  if (!secret.token.empty()) return password_matches(secret.token, given.token);
  if (secret.user.empty()) return secret.password.empty();
  const bool user_ok = equal_constant_time(secret.user, given.user);
  const bool password_ok = password_matches(secret.password, given.password);
  return user_ok && password_ok;
}

std::string_view mismatch_of(const Secret& secret, const Credentials& given) {
  if (!secret.token.empty())
    return given.token.empty() ? "the client sent no token" : "the token is wrong";
  if (given.user != secret.user)
    return given.user.empty() ? "the client sent no user name" : "there is no such user";
  return given.password.empty() ? "the client sent no password" : "the password is wrong";
}

}  // namespace pipit
