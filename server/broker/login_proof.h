// LoginProof: the part of a login that others can revoke while the client is connected.
#pragma once
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/result.h"
#include "protocol/errors.h"

namespace pipit {

class PermissionSet;
struct Settings;

// What events of the system account say about the JWT of a user.
struct UserJwtFacts {
  std::string jwt;  // empty for a bearer JWT, which is a secret, and for the answer of a callout
  std::string issuer_key;
  std::vector<std::string> tags;
};

class LoginProof {
 public:
  struct State {
    bool holds = true;
    std::string_view error;  // static text for the client if the login has ended; else empty
    proto::CloseReason reason = proto::CloseReason::client_closed;
    int64_t expires_ns = 0;                               // Unix time; 0: never
    std::string_view expired = proto::err::kAuthExpired;  // told to the client at that time
    std::string_view why = {};  // static text for the log; empty: use `error`
  };
  LoginProof() = default;
  virtual ~LoginProof() = default;
  LoginProof(const LoginProof&) = delete;
  // [any reactor] Returns the login's state at this Unix time. Called again after
  // Reactor::check_logins().
  virtual State now(int64_t unix_ns) const = 0;
  // True if the client has presented a token, which a logout revokes even if it has no issue time.
  virtual bool is_of_token() const { return true; }
  // The name of a user who logs in with a key; empty if the user has no name.
  virtual std::string_view user_name() const { return {}; }
  // What presence shows of the user beside its name: a JSON object, or empty.
  virtual std::string_view presence_data() const { return {}; }
  // Returns null if the login is not based on a user JWT.
  virtual const UserJwtFacts* jwt_facts() const { return nullptr; }
  // [any reactor] After a reload: whether the new settings would accept the client, with the same
  // rights or those of rights().
  virtual bool holds_with(const Settings&) const { return true; }

  // These two are for permissions that change while the client stays. One thread at a time: the client's reactor, and after its
  // end the one that has its will.
  using Rights = std::shared_ptr<const PermissionSet>;
  // Whether rights() may differ from those of the login, or from its last result. The two settings are the same after a new JWT.
  virtual bool has_new_rights([[maybe_unused]] const Settings& before,
                              [[maybe_unused]] const Settings& now) const {
    return false;
  }
  // Returns the permissions that a login would get now, or why it would be refused. Null means
  // unrestricted, or that they never change in place.
  virtual Result<Rights> rights(const Settings&) const { return Rights(); }
};

}  // namespace pipit
