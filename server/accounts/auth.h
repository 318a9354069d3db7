// Auth: may this CONNECT in? It brings a user and password, or a token, which are compared with those
// of one Secret; plain or hashed. Settings::login() says with which.
//
// The check of a hash may be slow by design, so it never runs on a reactor: see
// AuthWorker.
#pragma once
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/accounts/permission_set.h"
#include "server/crypto/nkey.h"

namespace pipit {

// A configured login: a user and his password, or a token.
struct Secret {
  std::string user, password, token;
  bool operator==(const Secret&) const = default;
};
// True if `secret` has a hash of any supported kind: see password_hash.h.
bool is_hashed(const Secret& secret);

struct Credentials {
  std::string user, password, token;
  std::string nkey = {};  // of which a signature was shown, or has to be
  bool operator==(const Credentials&) const = default;
};
inline bool nobody(const Credentials& given) {
  return given.user.empty() && given.password.empty() && given.token.empty();
}
// Equal in constant time, for secrets and their digests.
bool equal_constant_time(std::string_view a, std::string_view b);
// Whole check; slow if is_hashed(). Compares in constant time.
bool credentials_match(const Secret& secret, const Credentials& given);

// What a login says about the header Pipit-User: User::sender_header, User::trust_sender_header and User::visitor.
struct SenderSettings {
  bool is_named = false, is_trusted = false, is_visitor = false;
};

// Whom credentials make a client, if they are right.
struct Login {
  bool known = true;             // else nobody comes in by that name, or not this way
  std::optional<Secret> secret;  // to be compared with what was given; nothing: there is no need
  std::optional<nkey::PublicKey> key;  // whose signature has to be shown
  std::string user;
  std::string account;                          // empty: the global one
  std::shared_ptr<const PermissionSet> rights;  // null: he may do everything
  bool proxy_required = false;                  // see LoginGrant
  std::string identity;                         // see user_identity.h
  SenderSettings sender;
  std::string_view refusal;  // why it is not known: a static text for the log
};
// For the log: why `given` does not match `secret`. A static text.
std::string_view mismatch_of(const Secret& secret, const Credentials& given);

}  // namespace pipit
