// Sockets in the types of POSIX. Only files of the platform folders include this.
#pragma once
#include <sys/socket.h>
#include <sys/un.h>

#include "transport/platform/system_address.h"

namespace pipit::net {

enum class Blocking : bool { no, yes };
// These two return a close-on-exec socket, or a negative errno. The accepted one is non-blocking.
int open_socket(int family, int type, Blocking blocking);
int accept_socket(int listener, SystemAddress& peer);

// Closes `socket`, and returns the negative errno of the call that failed before.
int close_after_failure(int socket);

// A send to a closed connection must not raise SIGPIPE. Systems have a flag for each call, an option for the socket, or
// both; open_socket() and prepare_stream() set the option.
#ifdef MSG_NOSIGNAL
inline constexpr int kNoSigpipe = MSG_NOSIGNAL;
#else
inline constexpr int kNoSigpipe = 0;
#endif
void set_no_sigpipe(int socket);

}  // namespace pipit::net
