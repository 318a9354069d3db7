#include "server/broker/client_details.h"

#include "protocol/quote.h"
#include "server/broker/stats.h"

namespace pipit {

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
  snapshot.tls_first = tls_first;
  if (peer_info == nullptr) return;
  snapshot.tls_version = peer_info->tls_version;
  snapshot.tls_cipher_suite = peer_info->tls_cipher_suite;
  snapshot.proxy = peer_info->proxy;
  snapshot.compression = peer_info->compression;
  snapshot.is_isolated = peer_info->is_isolated;
  snapshot.by_websocket = peer_info->by_websocket;
}

}  // namespace pipit
