#include "transport/tcp_listener.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "transport/descriptor_reserve.h"
#include "transport/platform/error.h"
#include "transport/platform/socket.h"

namespace pipit::net {
namespace {

constexpr int kAcceptsPerTurn = 64;
constexpr uint64_t kPauseMs = 100;
constexpr int64_t kTellNs = 1'000'000'000;

Error failed(const char* where, const std::string& host, int port, int error, const char* why) {
  return {Errc::address, error, where,
          "cannot listen on " + host + ":" + std::to_string(port) + ": " + why};
}

// Both families on one socket; IPv4 alone where the machine has no IPv6.
int listen_on_all(uint16_t port, const char*& where) {
  const int fd = listen_on({std::string(16, '\0'), port}, where);
  if (fd != -EAFNOSUPPORT && fd != -EADDRNOTAVAIL) return fd;
  return listen_on({std::string(4, '\0'), port}, where);
}

// Of the addresses of a name one is listened on, as Go does: the first of IPv4, else of IPv6. Only a
// family that the machine does not have is passed over. An address that is taken is not: who asked
// for the name would find the other server there.
int listen_on_first(std::span<const SocketAddress> list, const char*& where) {
  for (const size_t size : {4U, 16U}) {
    const auto first =
        std::ranges::find_if(list, [size](const auto& one) { return one.ip.size() == size; });
    if (first == list.end()) continue;
    if (const int fd = listen_on(*first, where); fd != -EAFNOSUPPORT) return fd;
  }
  return -EAFNOSUPPORT;
}

bool out_of_descriptors(int error) {
  return error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM;
}

}  // namespace

Result<void> TcpListener::bind(const std::string& host, int port, AddressFamily family) {
  close();
  if (port > 65535) return failed("bind", host, port, 0, "the port exceeds 65535");
  const auto wanted = static_cast<uint16_t>(port < 0 ? 0 : port);
  const bool ipv6_only = family == AddressFamily::ipv6;
  const size_t ip_size = ipv6_only ? 16 : 4;
  if (host.empty() || host == "0.0.0.0" || host == "::") {
    const char* where = "bind";
    const int fd = family == AddressFamily::any
                       ? listen_on_all(wanted, where)
                       : listen_on({std::string(ip_size, '\0'), wanted}, where, ipv6_only);
    return bound(fd, where, host, port);
  }
  const auto found = resolve(host, wanted, Resolve::all);
  if (!found) return failed("getaddrinfo", host, port, 0, found.error().text.c_str());
  if (family == AddressFamily::any) return bind_to(found.value(), host, port);
  for (const SocketAddress& address : found.value()) {
    if (address.ip.size() != ip_size) continue;
    const char* where = "bind";
    const int fd = listen_on(address, where, ipv6_only);
    return bound(fd, where, host, port);
  }
  return failed("bind", host, port, 0, "the host has no address in its address_family");
}

Result<void> TcpListener::bind_to(std::span<const SocketAddress> addresses, const std::string& host,
                                  int port) {
  close();
  const char* where = "bind";
  const int fd = listen_on_first(addresses, where);
  return bound(fd, where, host, port);
}

void TcpListener::adopt(int fd, const std::string& name) {
  close();
  fd_ = fd;
  host_ = name;
  spare_fd_ = open_spare_descriptor();
}

Result<void> TcpListener::bound(int fd, const char* where, const std::string& host, int port) {
  if (fd < 0) return failed(where, host, port, -fd, error_text(-fd));
  adopt(fd, host);
  port_ = local_port(fd);
  return {};
}

Result<void> TcpListener::start(Loop& loop, OnAccept on_accept, OnExhausted on_exhausted) {
  on_accept_ = std::move(on_accept);
  on_exhausted_ = std::move(on_exhausted);
  if (const int status = poll_.open(loop.uv(), fd_, &TcpListener::on_poll, this); status != 0)
    return failed("uv_poll_init", host_, port_, -status, error_text(-status));
  pause_ = new uv_timer_t;
  uv_timer_init(loop.uv(), pause_);
  pause_->data = this;
  poll_.watch(UV_READABLE);
  return {};
}

void TcpListener::close() {
  poll_.close();
  if (pause_ != nullptr) {
    uv_close(reinterpret_cast<uv_handle_t*>(pause_),
             [](uv_handle_t* handle) { delete reinterpret_cast<uv_timer_t*>(handle); });
    pause_ = nullptr;
  }
  for (int* fd : {&fd_, &spare_fd_}) {
    if (*fd >= 0) close_socket(std::exchange(*fd, -1));
  }
}

void TcpListener::hold(bool held) {
  if (fd_ < 0 || held == held_) return;
  held_ = held;
  watch();
}

void TcpListener::watch() { poll_.watch(held_ ? 0 : UV_READABLE); }

void TcpListener::on_poll(void* self, int) { static_cast<TcpListener*>(self)->accept_all(); }

void TcpListener::accept_all() {
  // on_accept may close() us: fd_ is looked at anew each time.
  for (int i = 0; i < kAcceptsPerTurn && fd_ >= 0 && !held_; ++i) {
    PeerAddress peer;
    const int fd = accept_connection(fd_, peer);
    if (fd >= 0 && DescriptorReserve::contains(fd)) {
      close_socket(fd);
      tell(EMFILE);
    } else if (fd >= 0) {
      on_accept_(fd, std::move(peer));
    } else if (fd == -EAGAIN) {
      break;
    } else if (out_of_descriptors(-fd)) {
      tell(-fd);
      if (fd_ >= 0 && !shed_one()) return pause();
    }
    // Anything else is the fault of that one connection (ECONNABORTED and its like).
  }
  // libuv stops watching after an error on the socket.
  if (fd_ >= 0) watch();
}

void TcpListener::tell(int sys_errno) {
  const int64_t now = Loop::now_ns();
  if (!on_exhausted_ || (told_ns_ != 0 && now - told_ns_ < kTellNs)) return;
  told_ns_ = now;
  on_exhausted_(sys_errno);
}

bool TcpListener::shed_one() {
  if (spare_fd_ < 0) return false;
  close_socket(spare_fd_);
  PeerAddress peer;
  const int fd = accept_connection(fd_, peer);
  if (fd >= 0) close_socket(fd);
  spare_fd_ = open_spare_descriptor();
  return fd >= 0 && spare_fd_ >= 0;
}

void TcpListener::pause() {
  poll_.watch(0);
  uv_timer_start(
      pause_,
      [](uv_timer_t* timer) {
        auto& listener = *static_cast<TcpListener*>(timer->data);
        if (listener.spare_fd_ < 0) listener.spare_fd_ = open_spare_descriptor();
        listener.watch();
      },
      kPauseMs, 0);
}

}  // namespace pipit::net
