// pipit/operators.h -- operator mode: accounts and users are not listed in the options. They have
// JWTs that an operator has signed. The names are those of a nats-server configuration.
#pragma once
#include <pipit/abi.h>

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace pipit {

// The source of the accounts' JWTs.
struct ResolverOptions {
  enum class Type : uint8_t {
    none,
    memory,  // only the JWTs in OperatorOptions::preload
    full,    // all JWTs are stored in `dir`; tools such as `nsc push` send them to the server
    cache,   // like full, but JWTs are removed according to `limit` and `ttl_ns`
    url,     // a JWT is fetched from `url`, followed by "/" and the account
  };
  Type type = Type::none;
  std::string dir = {};
  std::string url = {};
  bool allow_delete = false;  // full: an operator may delete JWTs
  bool hard_delete = false;   // full: deleted JWTs are not kept as a copy
  int64_t limit = 0;          // number of JWTs; 0: no limit for full, 1000 for cache
  int64_t ttl_ns = 0;         // cache: a JWT is removed this time after its last use; 0: one hour
  // full: the time between two comparisons with the JWTs of a hub; 0: one minute
  int64_t interval_ns = 0;
  int64_t timeout_ns = 0;  // of a request to `url`, or to a hub; 0: 2 s
  std::string ca_file =
      {};  // url: PEM file with certificate authorities; empty: those of the system
  // url: PEM files with a client certificate for the web server, and its key; empty: none
  std::string cert_file = {};
  std::string key_file = {};
  bool operator==(const ResolverOptions&) const = default;
};

struct OperatorOptions {
  std::vector<std::string> jwts = {};          // JWTs of the operators whose keys may sign accounts
  std::vector<std::string> trusted_keys = {};  // instead: public keys of these operators
  ResolverOptions resolver = {};
  std::map<std::string, std::string> preload = {};  // account (its public key) -> JWT
  std::vector<std::string> pinned_accounts = {};    // only their users may log in; none: all
  std::string default_sentinel = {};                // a bearer JWT for clients that have no JWT

  bool enabled() const { return !jwts.empty() || !trusted_keys.empty(); }
  bool operator==(const OperatorOptions&) const = default;
};

}  // namespace pipit
