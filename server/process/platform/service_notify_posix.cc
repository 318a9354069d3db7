#include <sys/socket.h>
#include <unistd.h>

#include <cstdlib>
#include <string>

#include "server/process/platform/service_notify.h"
#include "transport/platform/posix_socket.h"

namespace pipit {

void notify_service(std::string_view state) {
  const char* const path = std::getenv("NOTIFY_SOCKET");
  if (path == nullptr || path[0] == '\0') return;
  std::string name = path;
  if (name[0] == '@') name[0] = '\0';  // an abstract name
  const auto address = net::SystemAddress::local(name);
  const int fd = address ? net::open_socket(AF_UNIX, SOCK_DGRAM, net::Blocking::yes) : -1;
  if (fd < 0) return;
  // Nobody to tell is no reason not to serve.
  (void)!sendto(fd, state.data(), state.size(), net::kNoSigpipe, address->get(), address->size);
  close(fd);
}

}  // namespace pipit
