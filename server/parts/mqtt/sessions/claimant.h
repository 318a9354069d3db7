// Claimant: a restricted client that connects with the client id of a session, and so would resume or end it.
//
// The session's owners always may: see note_user(). Another user may only if the session has filters, and that user may
// receive all that they match.
//
// The owner is unknown after a login without an identity that a token or callback has decided, and in records of nats-server or
// of earlier releases that have no ConfiguredLogin. Then every client may that could have subscribed to the session's filters.
//
// Immutable, so any thread may use it.
#pragma once
#include <memory>
#include <optional>
#include <string>

#include "server/accounts/permission_set.h"
#include "server/parts/mqtt/sessions/session.h"

namespace pipit {
struct Settings;
}

namespace pipit::mqtt {

struct Claimant {
  // Returns why the client may not have the session, for the log; empty if it may. Nobody may change `session` meanwhile.
  std::string refusal_of(const Session& session) const;
  bool is_same_user(const Claimant& other) const;

  std::string identity;  // see user_identity.h
  std::optional<ConfiguredLogin> login;
  std::shared_ptr<const PermissionSet> permissions;  // null only for note_user()
  std::shared_ptr<const Settings> settings;          // not null
  std::string account;
};

// Records that `user` has begun or resumed the session. A session has room for two owners: an identity and a login. The creator
// stays an owner unless a restricted user needs its place.
void note_user(Session& session, bool resumes, const Claimant& user);

}  // namespace pipit::mqtt
