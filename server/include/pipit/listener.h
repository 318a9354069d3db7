// pipit/listener.h -- who may connect: users, their permissions, and other ways to log in.
//
// The ports for clients, WebSocket and MQTT have an Authorization each. Part of pipit/options.h,
// which explains units and defaults.
#pragma once
#include <pipit/slow_consumer.h>

#include <cstdint>
#include <string>
#include <vector>

namespace pipit {

inline constexpr int64_t kNsPerMs = 1'000'000;
inline constexpr int64_t kNsPerSecond = 1'000'000'000;

// A boolean option whose default depends on other options. It converts to false until it is set.
class OptionalBool {
 public:
  constexpr OptionalBool() = default;
  constexpr OptionalBool(bool value) : is_set_(true), value_(value) {}  // NOLINT: implicit
  constexpr operator bool() const { return value_; }                    // NOLINT: implicit
  constexpr bool value_or(bool fallback) const { return is_set_ ? value_ : fallback; }
  constexpr bool operator==(const OptionalBool&) const = default;
  constexpr bool operator==(bool other) const { return value_ == other; }

 private:
  bool is_set_ = false, value_ = false;
};

// The IP versions that a listener accepts. With `any`, the hosts "", "0.0.0.0" and "::" accept both.
enum class AddressFamily : uint8_t { any, ipv4, ipv6 };

// Subjects that a user may use, with wildcards: "orders.*", "orders.>". `deny` takes precedence
// over `allow`. If `allow` is empty, everything is allowed that `deny` does not match; but see
// LoginAnswer::accept(). For subscriptions, "orders.> workers" means: only as a member of the queue
// group "workers", whose name may have wildcards, too.
struct SubjectPermissions {
  std::vector<std::string> allow = {};
  std::vector<std::string> deny = {};

  static SubjectPermissions everything() { return {{">"}, {}}; }
  static SubjectPermissions nothing() { return {{}, {">"}}; }
  bool operator==(const SubjectPermissions&) const = default;
};

// The permissions of a user. By default everything is allowed.
struct Permissions {
  SubjectPermissions publish = {};
  SubjectPermissions subscribe = {};
  // How many replies the user may publish to each request that it receives, in addition to
  // `publish`. 0: none, -1: no limit. If this is not 0 and `publish.allow` is empty, the user may
  // publish replies only.
  int64_t max_responses = 0;
  int64_t responses_expire_ns = 120 * kNsPerSecond;  // time for these replies; negative: no limit
  // The subjects to which the user may make the server or a service send: reply subjects, MQTT
  // response topics, delivery subjects of consumers, destinations of traces and schedules. Empty:
  // those to which it may publish, and the inboxes ("_INBOX...") to which it may subscribe; for a
  // visitor, see User::visitor. A user with such a list creates only ephemeral consumers, and uses
  // only its own.
  std::vector<std::string> reply = {};
  int64_t max_consumers = 20;  // that a user with `reply` may have at a time

  static Permissions everything() {
    return {SubjectPermissions::everything(), SubjectPermissions::everything()};
  }
  static Permissions nothing() {
    return {SubjectPermissions::nothing(), SubjectPermissions::nothing()};
  }
  bool operator==(const Permissions&) const = default;
};

struct User {
  std::string name = {};
  std::string password = {};  // in plain text, or as a hash: see Authorization
  Permissions permissions = {};
  // How the user may connect: "STANDARD" (TCP), "WEBSOCKET", "MQTT", "MQTT_WS", "LEAFNODE",
  // "LEAFNODE_WS", "IN_PROCESS". Empty: in all ways.
  std::vector<std::string> connection_types = {};
  std::string account = {};  // one of Options::accounts; empty: the global account, "$G"
  // Instead of a name and a password: the public key of the user, "U...". The client proves by a
  // signature that it has the private key.
  std::string nkey = {};
  bool proxy_required = false;  // may only connect through a proxy with one of Options::proxy_keys
  // Override the limits of the same name in WebsocketOptions and Options. 0: no limit for this
  // user; -1: the limits of WebsocketOptions or Options apply.
  int64_t max_msgs_per_second = -1;
  int64_t max_bytes_per_second = -1;
  std::vector<SlowConsumerRule> slow_consumer = {};  // empty: those of the account or of Options
  // The server writes the user's identity into the header Pipit-User of each of its messages, and
  // removes that header from the messages of the account's other clients.
  bool sender_header = false;
  bool trust_sender_header = false;  // Pipit-User stays in the messages that this user passes on
  // Only for LoginAnswer::accept(). Not set: true if the user's permissions restrict `publish`. A
  // visitor's subjects and headers are checked, and it cannot set Pipit-User without
  // `trust_sender_header`. Its default `reply` list has the subjects that begin with "_INBOX" and
  // to which it may subscribe.
  OptionalBool visitor = {};
  bool operator==(const User&) const = default;
};

// An OpenID provider. Clients log in with its tokens, which are signed by RS256, ES256 or EdDSA. In
// `user`, `account` and `permissions`, {{claim(NAME)}} stands for a value in the token. In a
// subject it stands for one part between two dots; if the value cannot be such a part, the login
// fails.
struct OpenIdProvider {
  std::string issuer = {};                 // the "iss" of the provider's tokens
  std::vector<std::string> audience = {};  // names of this service: see `audience_claims`
  // A file with the provider's public keys (JWKS). It is read again when it changes, or lacks a
  // key.
  std::string keys_file = {};
  int64_t leeway_ns = 30 * kNsPerSecond;  // accepted difference between the two clocks
  std::string user = "{{claim(sub)}}";
  std::string account = {};      // one of Options::accounts; empty: the global account
  Permissions permissions = {};  // empty: AccountOptions::default_permissions
  // Instead of `keys_file`: the https address of the public keys. They are fetched again when they
  // are old, or lack a key.
  std::string keys_url = {};
  std::string keys_ca_file = {};  // PEM; authorities for `keys_url`; empty: the system's
  int64_t keys_timeout_ns = 10 * kNsPerSecond;  // of one attempt to fetch the keys
  // A shared secret of at least 32 bytes, for tokens that are signed by HS256. Keys may be set, too.
  std::string secret = {};
  // See User. Not set: true for visitors. The identity of a token is "ISSUER#SUB".
  OptionalBool sender_header = {};
  // Secrets that are accepted beside `secret`, so that it can be replaced while tokens are in use.
  std::vector<std::string> other_secrets = {};
  // Claims of a token that presence shows to everybody in the user's rooms, such as "picture".
  std::vector<std::string> presence_claims = {};
  // These three apply to each user of this provider: see User.
  std::vector<std::string> connection_types = {};
  int64_t max_msgs_per_second = -1;
  int64_t max_bytes_per_second = -1;
  // The first of these claims that a token has must contain one of `audience`.
  std::vector<std::string> audience_claims = {"aud"};
  // See User. For visitors, empty `connection_types` mean STANDARD, WEBSOCKET and IN_PROCESS.
  OptionalBool visitor = {};
  bool operator==(const OpenIdProvider&) const = default;
};

// Who may log in: any number of users, or a single user with a password, or everybody with a token.
// A password or token of the form $2a$NN$... is a bcrypt hash; $6$... and $7$... are hashes of mosquitto_passwd.
struct Authorization {
  std::string user = {};
  std::string password = {};
  std::string token = {};
  int64_t timeout_ns = 0;        // time for a login; 0: the default, 2 s
  std::vector<User> users = {};  // only in Options::authorization; they may log in on every port
  // The name of one of `users`: clients without credentials log in as this user. If it has no
  // password, it cannot log in on ports whose no_auth_user it is not.
  std::string no_auth_user = {};
  std::vector<OpenIdProvider> openid = {};  // only in Options::authorization
  // Only in Options::authorization: clients with the single password or token may only connect
  // through a proxy with one of Options::proxy_keys.
  bool proxy_required = false;
  // Only in Options::authorization: for users of Options::on_login in the global account that have no
  // permissions. AccountOptions::default_permissions take precedence.
  Permissions default_permissions = {};
  // Clients need a login even if this block has none, so that empty `users` admit nobody instead of
  // everybody. Set it if `users` come from a database. `users: []` in a configuration sets it.
  bool require_login = false;

  bool required() const { return require_login || has_logins(); }
  bool has_logins() const {
    return !user.empty() || !password.empty() || !token.empty() || !users.empty() ||
           !no_auth_user.empty() || !openid.empty();
  }
  bool operator==(const Authorization&) const = default;
};

// Auth callout: a service decides about logins. It is a client of this server that subscribes to
// $SYS.REQ.USER.AUTH in `account`, gets the credentials of each client, and answers with a JWT.
// Keys are nkeys as text.
struct AuthCalloutOptions {
  std::string issuer = {};     // public key of the account that signs the answers; empty: off
  std::string account = "$G";  // the account of the service
  // The users of the service itself. Their logins are checked here, and not sent to the service.
  std::vector<std::string> auth_users = {};
  std::string xkey = {};  // public curve key of the service; if set, requests are encrypted
  std::vector<std::string> allowed_accounts = {};  // the service decides about these; none: all

  bool enabled() const { return !issuer.empty(); }
  bool operator==(const AuthCalloutOptions&) const = default;
};

}  // namespace pipit
