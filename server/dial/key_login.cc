#include "server/dial/key_login.h"

#include <optional>
#include <string_view>
#include <utility>

#include "protocol/base64.h"
#include "protocol/credentials_file.h"
#include "server/crypto/nkey.h"
#include "server/files/read_file.h"
#include "transport/shown_path.h"

namespace pipit {
namespace {

constexpr const char* kMalformedCredentials = "credentials file malformed";

Error unusable_key(std::string text) {
  return {Errc::invalid_argument, 0, "connect", std::move(text)};
}

}  // namespace

Result<KeyLogin> sign_nonce(const std::string& credentials, const std::string& seed,
                            const std::string& nonce) {
  if (credentials.empty()) return sign_nonce_by_text({}, seed, nonce);
  constexpr size_t kMaxCredentials = size_t{1024} * 1024;
  const auto text = read_text(credentials, kMaxCredentials);
  auto login = !text.ok()      ? unusable_key(text.error().text)
               : text->empty() ? unusable_key(kMalformedCredentials)
                               : sign_nonce_by_text(text.value(), {}, nonce);
  if (login.ok() || login.error().text.find(credentials) != std::string::npos) return login;
  return unusable_key(net::shown_path(credentials) + ": " + login.error().text);
}

Result<KeyLogin> sign_nonce_by_text(std::string_view credentials, const std::string& seed,
                                    const std::string& nonce) {
  KeyLogin login;
  if (credentials.empty() && seed.empty()) return login;
  const proto::CredentialsFile file = proto::read_credentials(credentials);
  if (!credentials.empty() && file.seed.empty()) return unusable_key(kMalformedCredentials);
  login.jwt = file.jwt;
  const std::optional<nkey::KeyPair> pair =
      nkey::KeyPair::from_seed(credentials.empty() ? seed : file.seed);
  if (!pair || pair->kind() == nkey::Kind::curve)
    return unusable_key("the nkey seed is missing or invalid");
  if (credentials.empty()) login.nkey = pair->public_text();
  login.signature = proto::base64url_encode(pair->sign(nonce));
  return login;
}

}  // namespace pipit
