#include "transport/platform/file.h"
#include "transport/platform/process.h"
#include "transport/platform/system_data.h"

namespace pipit::net {

std::string authorities_file() {
  for (const char* file :
       {"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
        "/etc/ssl/ca-bundle.pem", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
        "/etc/ssl/cert.pem"})
    if (is_readable(file)) return file;
  return {};
}

std::vector<std::string> stored_authorities() { return {}; }

std::string time_zone_folder() { return "/usr/share/zoneinfo"; }
std::optional<std::string> local_time_zone_setting() { return environment_variable("TZ"); }

}  // namespace pipit::net
