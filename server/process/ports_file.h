// Files that tell others about this process: its pid, and the ports that it really listens on.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "pipit/listener.h"
#include "pipit/result.h"

namespace pipit {

// The pid in decimal, no newline, mode 0600. Written in place: the folder may not be ours.
Result<void> write_pid_file(const std::string& path);

struct OpenPort {
  std::string_view list;  // its name in the file, such as "nats"
  const char* scheme;     // of its URLs, such as "tls://"
  std::string host;
  int port;  // 0: off
  AddressFamily family = AddressFamily::any;
  bool is_protected = false;  // if `host` means all interfaces, the port serves only loopback
};

// Writes <folder>/<exe>_<pid>.ports in nats-server's JSON format, with one URL for each address that
// a listener serves, and returns the path. The file appears by an atomic rename, so it is never partial.
Result<std::string> write_ports_file(const std::string& folder, const std::string& exe,
                                     const std::vector<OpenPort>& ports);

}  // namespace pipit
