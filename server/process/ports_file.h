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
  bool is_protected = false;  // of all interfaces, it serves only loopback
};

// <folder>/<exe>_<pid>.ports as nats-server writes it: JSON, one URL for each address that a
// listener serves. Written whole and renamed, so that whoever sees it sees all. Gives the path.
Result<std::string> write_ports_file(const std::string& folder, const std::string& exe,
                                     const std::vector<OpenPort>& ports);

}  // namespace pipit
