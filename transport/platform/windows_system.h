// Text, errors and sockets in the types of Windows. Only files of the platform folders include this. Any thread.
#pragma once
#include <winsock2.h>

#include <string>
#include <string_view>

namespace pipit::net {

// Between UTF-8 and UTF-16. What is neither becomes U+FFFD.
std::wstring wide(std::string_view text);
std::string utf8(std::wstring_view text);

// The negative errno for a value of GetLastError() or WSAGetLastError().
int from_windows(int code);
inline int last_socket_error() { return from_windows(WSAGetLastError()); }
// libuv's error for a result of getaddrinfo().
int lookup_error(int code);

// Precedes the first call of Winsock. It is never undone, as libuv does not undo its own.
void start_winsock();

// A handle of the kernel has 32 significant bits, so that a socket fits an `int`.
inline SOCKET system_socket(int socket) { return static_cast<SOCKET>(socket); }
// Makes `socket` non-blocking, and keeps it from child processes. Returns 0, or a negative errno.
int set_up_socket(SOCKET socket);

}  // namespace pipit::net
