#include "server/broker/client_details.h"

#include <array>
#include <cstddef>
#include <new>

#include "protocol/quote.h"
#include "server/broker/stats.h"

namespace pipit {
namespace {

// The instance is never destroyed, because a program may stop its server while static objects are destroyed.
template <class T>
const T& empty_instance() {
  alignas(T) static std::array<std::byte, sizeof(T)> storage;
  static const T* const instance = new (storage.data()) T();
  return *instance;
}

}  // namespace

const ClientDetails& ClientDetails::none() { return empty_instance<ClientDetails>(); }

const PeerInfo& ClientDetails::peer() const {
  return peer_info == nullptr ? empty_instance<PeerInfo>() : *peer_info;
}

PeerInfo& ClientDetails::edit_peer() {
  if (peer_info == nullptr) peer_info = std::make_unique<PeerInfo>();
  return *peer_info;
}

void ClientDetails::set_own_limits(const AccountLimits& own) {
  limits = own == AccountLimits() ? nullptr : std::make_unique<AccountLimits>(own);
}

std::string_view ClientDetails::jwt_user_name() const {
  return proof == nullptr ? std::string_view() : proof->user_name();
}

std::string_view ClientDetails::display_name() const {
  if (identity.empty()) return name;
  const std::string_view in_jwt = jwt_user_name();
  return in_jwt.empty() ? user : in_jwt;
}

std::string ClientDetails::log_text(const std::string& account) const {
  std::string client = version.empty() ? "" : "v" + version;
  for (const std::string* part : {&lang, &name})
    if (!part->empty()) client += (client.empty() ? "" : ":") + *part;
  const std::string login = !user.empty() ? account + "/user:" + user
                            : token       ? account + "/token"
                                          : "";
  std::string text;
  for (const std::string_view part : {std::string_view(client), std::string_view(login)}) {
    if (part.empty()) continue;
    proto::append_quoted(text, part);
    text += " - ";
  }
  return text;
}

void ClientDetails::copy_to(ConnectionSnapshot& snapshot) const {
  snapshot.name = name;
  snapshot.lang = lang;
  snapshot.version = version;
  snapshot.user = user;
  snapshot.tls_version = peer().tls_version;
  snapshot.tls_cipher_suite = peer().tls_cipher_suite;
  snapshot.tls_first = tls_first;
  snapshot.proxy = peer().proxy;
  snapshot.compression = peer().compression;
}

}  // namespace pipit
