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

bool system_checks_chains() { return false; }
bool system_trusts_server(std::span<const std::string_view>) { return false; }

std::string time_zone_folder() { return "/usr/share/zoneinfo"; }
std::optional<std::string> local_time_zone_setting() { return environment_variable("TZ"); }

}  // namespace pipit::net
