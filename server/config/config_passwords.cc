#include "server/config/config_passwords.h"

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

// Reports only the first problem, because finding a field's position scans all users.
void validate_passwords(const Options& options, ConfigFaults& faults) {
  for (const std::string* password : configured_passwords(options)) {
    const std::string error =
        password_form(*password) == PasswordForm::unsupported_hash
            ? "a password or token looks like a hash of an unsupported kind; hash the password "
              "with bcrypt or mosquitto_passwd"
            : mosquitto_hash_error(*password);
    if (!error.empty()) return faults.errors.push_back(place_of(options, *password) + error);
  }
}

}  // namespace pipit
