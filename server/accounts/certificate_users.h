// CertificateUsers: which of the users a certificate names, where a `tls` block has `verify_and_map`.
// Immutable, part of Settings.
#pragma once
#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

#include "pipit/options.h"
#include "server/accounts/certificate_names.h"
#include "server/accounts/users.h"
#include "server/broker/stats.h"

namespace pipit {

class CertificateUsers {
 public:
  CertificateUsers() = default;
  explicit CertificateUsers(const Options& options);

  // Whether clients of this listener are whom their certificates name.
  bool map(Wire wire) const { return (wires_ >> static_cast<unsigned>(wire) & 1U) != 0; }
  // Tries the names in nats-server's order: mail addresses, DNS names, URIs, the subject as a
  // distinguished name, the subject as text. The first that is a user who may come this way. Empty:
  // there is none.
  std::string find(const CertificateNames& names, const Users& users, Wire wire) const;
  // Without a password he is known by his certificate alone: elsewhere an empty password would let
  // anybody in by his name.
  bool alone_vouch_for(const User& user) const {
    const auto mapped = [&](Wire wire) { return map(wire) && may_use(user, wire); };
    return user.password.empty() && (mapped(Wire::tcp) || mapped(Wire::websocket) ||
                                     mapped(Wire::mqtt) || mapped(Wire::mqtt_websocket));
  }

 private:
  struct Named {
    DistinguishedName name;
    std::string user;
  };
  uint8_t wires_ = 0;  // a bit for each Wire that maps
  // Users that are distinguished names, by their parts in any order.
  std::unordered_map<std::string, std::vector<Named>> by_subject_;
};

}  // namespace pipit
