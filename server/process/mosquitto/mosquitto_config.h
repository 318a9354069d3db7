// The settings of a mosquitto.conf and its include_dir, as Mosquitto 2.0 and 2.1 read them. Unset
// options have Mosquitto's defaults.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "pipit/listener.h"
#include "server/process/mosquitto/source_files.h"

namespace pipit::mosquitto {

// Authentication and permission settings.
struct Security {
  std::optional<bool> allow_anonymous;
  std::string password_file, acl_file;  // empty: there is none
  bool is_unknown = false;              // depends on an unsupported feature, such as a plugin
  std::vector<size_t> plugins;          // numbers of Plugins, while the files are read
};

struct Listener {
  std::string place;
  int64_t port = 1883;  // 0: `host` is the path of a Unix socket
  std::string host;     // empty: all addresses
  AddressFamily socket_domain = AddressFamily::any;
  bool websockets = false, http_api = false;
  int64_t max_connections = 0, max_qos = 2;  // 0 connections: no limit
  std::string cert_file, key_file, ca_file, min_tls_version;
  bool require_certificate = false, identity_as_username = false, subject_as_username = false;
  bool username_as_client_id = false;  // then a client needs a name
  Security security;
  Security own_security;  // the per-listener options of 2.1; `security` includes them
  std::string obstacle;   // an unsupported option that restricts access, or empty

  bool maps_certificates() const { return identity_as_username || subject_as_username; }
};

struct MosquittoConfig {
  std::vector<Listener> listeners;     // for MQTT
  bool username_as_client_id = false;  // true if any listener sets it
  bool has_acl_plugin = false;
  bool persistence = false, retains = true;
  std::string persistence_location;
  bool has_qos2 = true;  // false: no listener allows it
  // 0: no limit.
  int64_t max_payload = 0, max_connections = 0, session_expiry_s = 0;
  int64_t max_queued_messages = 1000, max_inflight_messages = 20;
};

// Reports each line that it omits. An unknown option or invalid value is an error, because it may
// be a restriction.
MosquittoConfig read_mosquitto_config(const std::string& path, SourceFiles& files);
// Whether the file has one of the usual options that only Mosquitto has, written as it does. Prints nothing.
bool is_mosquitto_config(const std::string& path);

}  // namespace pipit::mosquitto
