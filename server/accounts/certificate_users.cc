#include "server/accounts/certificate_users.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace pipit {
namespace {

// Two names have the same key only if they have the same parts, in any order.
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

CertificateUsers::CertificateUsers(const std::vector<User>& users, std::vector<WayIn> mapped)
    : mapped_(std::move(mapped)) {
  if (mapped_.empty()) return;
  for (const User& user : users)
    if (std::optional<DistinguishedName> name = DistinguishedName::parse(user.name))
      by_subject_[key_of_parts(*name)].push_back({std::move(*name), user.name});
}

std::string CertificateUsers::find(const CertificateNames& names, const Users& users,
                                   WayIn way) const {
  const auto may_come = [&](const std::string& name) {
    const User* const user = users.find(name);
    return user != nullptr && may_use(*user, way);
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
