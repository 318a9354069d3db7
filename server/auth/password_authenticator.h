// PasswordAuthenticator: logins by what the options say of users, one user or a token. The last authenticator: it
// decides about everybody whom no other one takes.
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
