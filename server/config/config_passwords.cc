#include "server/config/config_passwords.h"

#include <cstddef>

#include "server/accounts/password_hash.h"
#include "server/config/config_origins.h"

namespace pipit {

std::vector<const std::string*> configured_passwords(const Options& options) {
  std::vector<const std::string*> fields;
  for (const Authorization* rules :
       {&options.authorization, &options.websocket.authorization, &options.mqtt.authorization}) {
    fields.push_back(&rules->password);
    fields.push_back(&rules->token);
    for (const User& user : rules->users) fields.push_back(&user.password);
  }
  for (const LeafUser& user : options.leafnodes.users) fields.push_back(&user.password);
  return fields;
}

// Reports only the first problem of each kind, because finding a field's position scans all users.
void validate_passwords(const Options& options, ConfigFaults& faults) {
  const std::string* first_unsupported = nullptr;
  size_t unsupported = 0;
  for (const std::string* password : configured_passwords(options)) {
    if (const std::string error = mosquitto_hash_error(*password); !error.empty()) {
      faults.errors.push_back(place_of(options, *password) + error);
      return;
    }
    if (password_form(*password) == PasswordForm::unsupported_hash && unsupported++ == 0)
      first_unsupported = password;
  }
  if (first_unsupported == nullptr) return;
  faults.notices.push_back(
      place_of(options, *first_unsupported) +
      "a password or token looks like a hash of an unsupported kind, and counts as plain text" +
      (unsupported > 1 ? " (and " + std::to_string(unsupported - 1) + " more)" : "") +
      "; use bcrypt or mosquitto_passwd");
}

}  // namespace pipit
