// NkeyAuthenticator: logins of users whose nkeys stand in the options. They sign the nonce of the INFO; that is
// checked on a thread of its own.
#pragma once
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/auth/login.h"
#include "server/crypto/nkey.h"
#include "transport/worker_pool.h"

namespace pipit {

// Empty: `signature`, as a CONNECT has it, is that of `key` for `nonce`. Else why not.
std::string signature_fault(const nkey::PublicKey& key, std::string_view nonce,
                            std::string_view signature);

class NkeyAuthenticator final : public Authenticator {
 public:
  bool authenticate(const Settings& now, const std::shared_ptr<const LoginRequest>& request,
                    const LoginDecision& decision) override;
  void stop() override { thread_.stop(); }

 private:
  net::WorkerPool thread_;
};

}  // namespace pipit
