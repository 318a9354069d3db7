// The listeners and users that Pipit gets for a Mosquitto.
//
// Mosquitto can have other passwords on each listener, and Pipit has one list of users with passwords. So a listener is left
// out if one of these users could do more on it than Mosquitto allows. Names without a password stay with their listener.
#pragma once
#include <string>
#include <vector>

#include "pipit/options.h"
#include "server/process/mosquitto/mosquitto_config.h"
#include "server/process/mosquitto/source_files.h"

namespace pipit::mosquitto {

struct ImportedListener {
  Listener listener;
  std::string no_auth_user;  // empty: clients have to log in
  MqttLogin login;
};

struct ImportedLogins {
  std::vector<ImportedListener> listeners;
  std::vector<User> users;  // with name, password and permissions
  Permissions default_permissions;
};

// Reads the password and ACL files.
ImportedLogins import_logins(const MosquittoConfig& config, SourceFiles& files);

}  // namespace pipit::mosquitto
