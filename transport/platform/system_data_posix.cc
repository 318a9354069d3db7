#include <dirent.h>

#include <algorithm>
#include <string>
#include <vector>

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

std::vector<std::string> files_in_authority_folders() {
  std::string folders = environment_variable("SSL_CERT_DIR").value_or("");
  if (folders.empty()) folders = "/etc/ssl/certs:/etc/pki/tls/certs";
  std::vector<std::string> files;
  for (size_t begin = 0, end = 0; begin < folders.size(); begin = end + 1) {
    end = std::min(folders.find(':', begin), folders.size());
    const std::string folder = folders.substr(begin, end - begin);
    DIR* const list = opendir(folder.c_str());
    if (list == nullptr) continue;
    // NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread has this list
    while (const dirent* const entry = readdir(list)) files.push_back(folder + '/' + entry->d_name);
    closedir(list);
  }
  return files;
}

bool system_checks_chains() { return false; }
bool system_trusts_server(std::span<const std::string_view>) { return false; }

std::string time_zone_folder() { return "/usr/share/zoneinfo"; }
std::optional<std::string> local_time_zone_setting() { return environment_variable("TZ"); }

}  // namespace pipit::net
