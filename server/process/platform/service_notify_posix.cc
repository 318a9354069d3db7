#include <sys/socket.h>
#include <unistd.h>

#include <cstdlib>
#include <string>
#include <string_view>

#include "server/process/platform/service_notify.h"
#include "transport/platform/posix_socket.h"

namespace pipit {

int run_for_service_manager(const std::function<int()>& program) { return program(); }

void notify_service(ProcessState state) {
  const char* const path = std::getenv("NOTIFY_SOCKET");
  if (path == nullptr || path[0] == '\0') return;
  std::string name = path;
  if (name[0] == '@') name[0] = '\0';  // an abstract name
  const auto address = net::SystemAddress::local(name);
  const int fd = address ? net::open_socket(AF_UNIX, SOCK_DGRAM, net::Blocking::yes) : -1;
  if (fd < 0) return;
  const std::string_view text = state == ProcessState::ready ? "READY=1" : "STOPPING=1";
  // A failed notification must not stop the server.
  (void)!sendto(fd, text.data(), text.size(), net::kNoSigpipe, address->get(), address->size);
  close(fd);
}

}  // namespace pipit
