// Permits tracks the current permissions of all connected clients with a `reply` list, by user. It
// issues their permits (protocol/permit.h), and checks them for JetStream.
//
// A permit is valid while at least one connection of its user has the permission. A logout, a ban,
// an expired token or a reload can invalidate it, and it becomes valid again when the user
// reconnects with that permission.
//
// One for each server. Any thread; each call takes a lock.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "protocol/message.h"
#include "protocol/permit.h"

namespace pipit {

class PermissionSet;

class Permits {
 public:
  // Any address that identifies a client until remove(). It is never read.
  using Client = const void*;
  enum class Verdict : uint8_t { holds, denied, absent };

  explicit Permits(std::string server_id) : server_id_(std::move(server_id)) {}

  // The memory used for a client whose identity has `size` bytes. Its connection is charged for it.
  static size_t bytes_of_client(size_t size);
  // Adds the client, or replaces its user and rights. Requires: rights->bounds_replies().
  void set_rights(Client client, std::string_view account, std::string_view identity,
                  std::shared_ptr<const PermissionSet> rights);
  // These two do nothing for a client that was not added.
  void set_rate(Client client, proto::Permit::Rate rate);
  void remove(Client client);

  // Returns the permit for a request on `subject`. It is never valid for a client that was not added.
  std::string issue(Client client, std::string_view subject, proto::Permit::Rate rate) const;
  // `source`: a subject that the user has to be allowed to read; empty: none.
  Verdict check(const proto::Permit& permit, std::string_view source = {}) const;
  bool holds(const proto::Permit& permit) const { return check(permit) == Verdict::holds; }
  // The test that check() applies to each connection's permissions.
  static bool allows(const PermissionSet& rights, const proto::Permit& permit,
                     std::string_view source);
  // These two build Permit::user, and extract the identity from it.
  static std::string user_of(std::string_view account, std::string_view identity);
  static std::string_view identity_in(std::string_view user);
  // For a consumer's delivery from a leaf link. True if the permit's user is connected here but
  // lacks the permission. A user that is not connected here may be a client of another server.
  bool withholds(const proto::Message& message) const;
  // The current rate limit of the permit's user, or the permit's own rate if that user is offline.
  proto::Permit::Rate rate_of(const proto::Permit& permit) const;

 private:
  struct Login {
    std::shared_ptr<const PermissionSet> rights;
    proto::Permit::Rate rate;
  };
  using Logins = std::multimap<std::string, Login, std::less<>>;  // by Permit::user

  const std::string server_id_;
  mutable std::mutex mutex_;  // guards the members below
  Logins logins_;
  std::unordered_map<Client, Logins::iterator> clients_;
};

}  // namespace pipit
