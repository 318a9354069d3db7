#include <fcntl.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>
#include <string>
#include <utility>

#include "transport/platform/handover.h"
#include "transport/platform/posix_socket.h"

namespace pipit::net {
namespace {

Error adopt_error(Errc code, int sys_errno, std::string what) {
  if (sys_errno != 0) what.append(": ").append(std::strerror(sys_errno));
  return {code, sys_errno, "Server::adopt", std::move(what)};
}

}  // namespace

Result<TakenSocket> take_socket(pipit_socket fd) {
  int type = 0, listening = 0;
  socklen_t size = sizeof type;
  if (getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &size) != 0)
    return adopt_error(Errc::invalid_argument, errno, "descriptor " + std::to_string(fd));
  if (type != SOCK_STREAM)
    return adopt_error(Errc::invalid_argument, 0, "the socket is not a stream socket");
  size = sizeof listening;
  if (getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &listening, &size) == 0 && listening != 0)
    return adopt_error(Errc::invalid_argument, 0,
                       "the socket listens; accept() a connection first");
  SystemAddress peer;
  if (getpeername(fd, peer.get(), &peer.size) != 0)
    return adopt_error(errno == ENOTCONN ? Errc::invalid_argument : Errc::io, errno, "getpeername");
  const int flags = fcntl(fd, F_GETFL), close_on_exec = fcntl(fd, F_GETFD);
  if (flags < 0 || close_on_exec < 0 || fcntl(fd, F_SETFL, flags | O_NONBLOCK) != 0 ||
      fcntl(fd, F_SETFD, close_on_exec | FD_CLOEXEC) != 0)
    return adopt_error(Errc::io, errno, "fcntl");
  return TakenSocket{peer.peer(), fd, flags, close_on_exec};
}

void give_socket_back(const TakenSocket& taken) {
  fcntl(taken.fd, F_SETFL, taken.status_flags);
  fcntl(taken.fd, F_SETFD, taken.descriptor_flags);
}

}  // namespace pipit::net
