#include "server/auth/proxy_authenticator.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base64.h"
#include "server/broker/settings.h"
#include "server/crypto/nkey.h"

namespace pipit {
namespace {

// Returns the key that signed the nonce; empty: none of them.
std::string signer_of(const std::vector<std::string>& keys, const LoginRequest& request) {
  const std::optional<std::string> signature =
      proto::base64url_decode(request.connect.proxy_signature);
  // Without a nonce, the signature could be a replay.
  if (!signature || request.nonce.empty()) return {};
  for (const std::string& text : keys)
    if (const std::optional<nkey::PublicKey> key = nkey::parse_public(text);
        key && nkey::verify(*key, request.nonce, *signature))
      return text;
  return {};
}

}  // namespace

bool ProxyAuthenticator::authenticate(const Settings& now,
                                      const std::shared_ptr<const LoginRequest>& request,
                                      const LoginDecision& decision) {
  const std::vector<std::string>& keys = now.options.proxy_keys;
  // As in nats-server, the signature is ignored if no proxy is trusted.
  if (request->connect.proxy_signature.empty() || keys.empty() || !request->proxy.empty())
    return false;
  thread_.post([request, decision, keys] {
    if (decision.over()) return;
    AuthResult verdict;
    verdict.proxy = signer_of(keys, *request);
    verdict.kind = verdict.proxy.empty() ? AuthResult::Kind::proxy_not_trusted
                                         : AuthResult::Kind::proxy_trusted;
    decision.answer(std::move(verdict));
  });
  return true;
}

}  // namespace pipit
