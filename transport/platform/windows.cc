// Implements the functions of linux.cc that Windows needs, and those of windows_system.h.
#include <uv.h>

#include <bit>
#include <cerrno>

#include "transport/platform/error.h"
#include "transport/platform/process.h"
#include "transport/platform/socket.h"
#include "transport/platform/thread.h"
#include "transport/platform/wake.h"
#include "transport/platform/windows_system.h"

namespace pipit::net {

std::wstring wide(std::string_view text) {
  std::wstring converted(text.size(), L'\0');
  const int size = static_cast<int>(text.size());
  converted.resize(static_cast<size_t>(
      MultiByteToWideChar(CP_UTF8, 0, text.data(), size, converted.data(), size)));
  return converted;
}

std::string utf8(std::wstring_view text) {
  std::string converted(3 * text.size(), '\0');
  const int size = static_cast<int>(text.size());
  converted.resize(static_cast<size_t>(WideCharToMultiByte(
      CP_UTF8, 0, text.data(), size, converted.data(), 3 * size, nullptr, nullptr)));
  return converted;
}

void start_winsock() {
  WSADATA ignored;
  WSAStartup(MAKEWORD(2, 2), &ignored);
}

int set_up_socket(SOCKET socket) {
  u_long on = 1;
  if (ioctlsocket(socket, static_cast<long>(FIONBIO), &on) != 0) return last_socket_error();
  SetHandleInformation(reinterpret_cast<HANDLE>(socket), HANDLE_FLAG_INHERIT, 0);
  return 0;
}

bool has_hung_up(int socket) {
  char next = 0;
  const int got = recv(system_socket(socket), &next, 1, MSG_PEEK);
  return got == 0 || (got < 0 && WSAGetLastError() != WSAEWOULDBLOCK);
}

int64_t silent_for_ns(int) { return 0; }

// Windows has no table of descriptors that could be full.
int open_spare_descriptor() { return -ENOTSUP; }

// Only sockets can be polled, so these are two, connected over the loopback device.
Wake::Wake() {
  start_winsock();
  SOCKET ends[2];
  read_end_ = from_libuv(uv_socketpair(SOCK_STREAM, 0, ends, UV_NONBLOCK_PIPE, UV_NONBLOCK_PIPE));
  if (read_end_ < 0) return;
  for (const SOCKET end : ends) set_up_socket(end);
  read_end_ = static_cast<int>(ends[0]);
  write_end_ = static_cast<int>(ends[1]);
  prepare_stream(write_end_);
}

Wake::~Wake() {
  if (read_end_ < 0) return;
  // A reset frees the port at once.
  const linger reset{1, 0};
  setsockopt(system_socket(write_end_), SOL_SOCKET, SO_LINGER,
             reinterpret_cast<const char*>(&reset), sizeof reset);
  closesocket(system_socket(write_end_));
  closesocket(system_socket(read_end_));
}

// If the socket is full, it is readable already.
void Wake::set() const { send(system_socket(write_end_), "", 1, 0); }

void Wake::clear() const {
  char bytes[64];
  while (recv(system_socket(read_end_), bytes, sizeof bytes, 0) == sizeof bytes) {
  }
}

void lower_thread_priority(int) {
  SetThreadPriority(GetCurrentThread(), THREAD_PRIORITY_BELOW_NORMAL);
}

uint32_t allowed_cpus() {
  DWORD_PTR own = 0, all = 0;
  GetProcessAffinityMask(GetCurrentProcess(), &own, &all);
  // The mask is empty if the process has threads in several groups of 64 CPUs.
  return own != 0 ? static_cast<uint32_t>(std::popcount(own))
                  : GetActiveProcessorCount(ALL_PROCESSOR_GROUPS);
}

}  // namespace pipit::net
