// Takes over a socket of the host program. Any thread.
#pragma once
#include "pipit/result.h"
#include "transport/platform/address.h"

namespace pipit::net {

struct TakenSocket {
  PeerAddress peer;
  int status_flags = 0, descriptor_flags = 0;  // as the host had them
};

// Makes `fd` non-blocking and close-on-exec. An error of Server::adopt(): it is no connected stream socket.
Result<TakenSocket> take_socket(int fd);
// Undoes take_socket().
void give_socket_back(int fd, const TakenSocket& taken);

}  // namespace pipit::net
