#include <cerrno>
#include <climits>
#include <string>
#include <utility>

#include "transport/platform/error.h"
#include "transport/platform/handover.h"
#include "transport/platform/system_address.h"
#include "transport/platform/windows_system.h"

namespace pipit::net {

Result<TakenSocket> take_socket(pipit_socket fd) {
  const auto refused = [](int error, std::string what) {
    if (error != 0) what.append(": ").append(error_text(-error));
    return Error{Errc::invalid_argument, -error, "Server::adopt", std::move(what)};
  };
  const auto read_option = [fd](int name, int& value) {
    int size = sizeof value;
    return getsockopt(fd, SOL_SOCKET, name, reinterpret_cast<char*>(&value), &size) == 0;
  };
  int type = 0, listening = 0;
  if (fd > INT_MAX || !read_option(SO_TYPE, type))
    return refused(-ENOTSOCK, "handle " + std::to_string(fd));
  if (type != SOCK_STREAM) return refused(0, "the socket is not a stream socket");
  if (read_option(SO_ACCEPTCONN, listening) && listening != 0)
    return refused(0, "the socket listens; accept() a connection first");
  SystemAddress peer;
  if (getpeername(fd, peer.get(), &peer.size) != 0)
    return refused(last_socket_error(), "getpeername");
  DWORD flags = 0;
  GetHandleInformation(reinterpret_cast<HANDLE>(fd), &flags);
  if (const int error = set_up_socket(fd); error != 0) return refused(error, "ioctlsocket");
  return TakenSocket{peer.peer(), static_cast<int>(fd), 0, static_cast<int>(flags)};
}

void give_socket_back(const TakenSocket& taken) {
  SetHandleInformation(reinterpret_cast<HANDLE>(system_socket(taken.fd)), HANDLE_FLAG_INHERIT,
                       static_cast<DWORD>(taken.descriptor_flags));
}

}  // namespace pipit::net
