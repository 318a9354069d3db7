// CertificateUsers maps a client certificate to a configured user, for `verify_and_map`. It is an
// immutable part of Settings.
#pragma once
#include <algorithm>
#include <string>
#include <unordered_map>
#include <vector>

#include "pipit/options.h"
#include "server/accounts/certificate_names.h"
#include "server/accounts/users.h"
#include "server/accounts/way_in.h"

namespace pipit {

class CertificateUsers {
 public:
  CertificateUsers() = default;
  // `mapped`: the enabled connection types that map certificates to `users`.
  CertificateUsers(const std::vector<User>& users, std::vector<WayIn> mapped);

  // Tries the names in nats-server's order: e-mail addresses, DNS names, URIs, the subject as a
  // distinguished name, and the subject as text. Returns the first that names a user who may
  // connect by `way`, or an empty string.
  std::string find(const CertificateNames& names, const Users& users, WayIn way) const;
  // True if only a certificate identifies the user. On other ports, its empty password would let
  // anybody log in under its name.
  bool alone_vouch_for(const User& user) const {
    return user.password.empty() &&
           std::ranges::any_of(mapped_, [&user](WayIn way) { return may_use(user, way); });
  }

 private:
  struct Named {
    DistinguishedName name;
    std::string user;
  };
  std::vector<WayIn> mapped_;
  // Users whose names are distinguished names, keyed by their sorted parts.
  std::unordered_map<std::string, std::vector<Named>> by_subject_;
};

}  // namespace pipit
