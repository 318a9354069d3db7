// ProxyAuthenticator: whether a proxy that speaks for a client is one of Options::proxy_keys. The proxy signs the
// nonce of the INFO; that is checked on a thread of its own. The other authenticators then check the client;
// LoginRequest::proxy tells them that it came through a trusted proxy.
#pragma once
#include <memory>

#include "server/auth/login.h"
#include "transport/worker_pool.h"

namespace pipit {

class ProxyAuthenticator final : public Authenticator {
 public:
  bool authenticate(const Settings& now, const std::shared_ptr<const LoginRequest>& request,
                    const LoginDecision& decision) override;
  void stop() override { thread_.stop(); }

 private:
  net::WorkerPool thread_;
};

}  // namespace pipit
