// Takes over a socket of the host program. Any thread.
#pragma once
#include "pipit/export.h"
#include "pipit/result.h"
#include "transport/platform/address.h"

namespace pipit::net {

struct TakenSocket {
  PeerAddress peer;
  int fd = -1;
  int status_flags = 0, descriptor_flags = 0;  // as the host had them
};

// Makes `fd` non-blocking and close-on-exec. Returns an error for Server::adopt() if it is not a
// connected stream socket.
Result<TakenSocket> take_socket(pipit_socket fd);
// Undoes take_socket(). Windows does not tell whether a socket was blocking, so there it stays non-blocking.
void give_socket_back(const TakenSocket& taken);

}  // namespace pipit::net
