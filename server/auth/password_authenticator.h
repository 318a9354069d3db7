// PasswordAuthenticator checks configured users, the single user or the token. It comes last, and
// handles every client that no other authenticator does.
#pragma once
#include <memory>

#include "server/auth/auth_worker.h"
#include "server/auth/login.h"

namespace pipit {

class PasswordAuthenticator final : public Authenticator {
 public:
  // `worker` does bcrypt, and outlives this.
  explicit PasswordAuthenticator(AuthWorker& worker) : worker_(worker) {}

  bool authenticate(const Settings& now, const std::shared_ptr<const LoginRequest>& request,
                    const LoginDecision& decision) override;
  void stop() override { worker_.stop(); }

 private:
  AuthWorker& worker_;
};

}  // namespace pipit
