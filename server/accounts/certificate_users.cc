#include "server/accounts/certificate_users.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace pipit {
namespace {

// The same for names with the same parts only.
std::string key_of_parts(const DistinguishedName& name) {
  std::vector<std::string> parts;
  for (const DistinguishedName::Part& part : name.parts) {
    std::string& text = parts.emplace_back();
    for (const auto& [type, value] : part)
      text.append(type).append("=").append(std::to_string(value.size())).append(":").append(value);
  }
  std::ranges::sort(parts);
  std::string key;
  for (const std::string& part : parts) key += part + ",";
  return key;
}

}  // namespace

CertificateUsers::CertificateUsers(const Options& options) {
  const auto set = [this](Wire wire) {
    wires_ = static_cast<uint8_t>(wires_ | 1U << static_cast<unsigned>(wire));
  };
  if (options.tls.verify_and_map && !options.dont_listen) set(Wire::tcp);
  if (options.websocket.tls.verify_and_map && options.websocket.enabled()) {
    set(Wire::websocket);
    set(Wire::mqtt_websocket);
  }
  if (options.mqtt.tls.verify_and_map && options.mqtt.enabled()) set(Wire::mqtt);
  // As in nats-server, the mqtt block also maps the certificates of MQTT clients that come by WebSocket.
  if (map(Wire::mqtt) && options.websocket.tls.verify) set(Wire::mqtt_websocket);
  if (wires_ == 0) return;
  for (const User& user : options.authorization.users)
    if (std::optional<DistinguishedName> name = DistinguishedName::parse(user.name))
      by_subject_[key_of_parts(*name)].push_back({std::move(*name), user.name});
}

std::string CertificateUsers::find(const CertificateNames& names, const Users& users,
                                   Wire wire) const {
  const auto may_come = [&](const std::string& name) {
    const User* const user = users.find(name);
    return user != nullptr && may_use(*user, wire);
  };
  for (const std::vector<std::string>* list : {&names.emails, &names.dns_names, &names.uris})
    for (const std::string& name : *list)
      if (may_come(name)) return name;
  if (names.subject) {
    const auto found = by_subject_.find(key_of_parts(*names.subject));
    if (found != by_subject_.end())
      for (const bool in_order : {true, false})
        for (const Named& named : found->second)
          if ((!in_order || named.name == *names.subject) && may_come(named.user))
            return named.user;
  }
  for (const std::string& text : names.subject_texts)
    if (may_come(text)) return text;
  return {};
}

}  // namespace pipit
