#include <cerrno>

#include "transport/platform/unix_socket_file.h"

namespace pipit::net {

size_t UnixSocketFile::max_path_size() { return 107; }

// Windows has such sockets, but not the permission bits that say who may connect.
Result<int> UnixSocketFile::listen(const std::string& path, uint32_t) {
  return Error{Errc::address, EAFNOSUPPORT, "bind",
               "cannot listen on " + path +
                   ": Unix sockets are not supported on Windows; use a port on 127.0.0.1"};
}

void UnixSocketFile::remove() {}

int begin_unix_connect(const std::string&) { return -EAFNOSUPPORT; }

}  // namespace pipit::net
