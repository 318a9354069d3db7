// TcpListener: a bound socket whose accepted fds are handed to a callback.
//
// At the limit of file descriptors (EMFILE, ENFILE) it gives up its spare descriptor to accept and
// close the waiting connection, then takes the spare back; if that fails too it pauses for 100 ms.
// It neither spins nor dies, and says so at most once a second. It also closes a connection
// that has got a descriptor of a DescriptorReserve.
#pragma once
#include <functional>
#include <span>
#include <string>

#include "pipit/options.h"
#include "pipit/result.h"
#include "transport/byte_stream.h"
#include "transport/loop.h"
#include "transport/platform/address.h"

namespace pipit::net {

class TcpListener {
 public:
  // `fd` is non-blocking, close-on-exec and the callee's.
  using OnAccept = std::function<void(int fd, PeerAddress peer)>;
  using OnExhausted = std::function<void(int sys_errno)>;

  TcpListener() = default;
  ~TcpListener() { close(); }
  TcpListener(const TcpListener&) = delete;

  // Binds and listens at once, so that port() is known and "address in use" is an error here; port
  // 0 or less: any free port. `host` is an address or a name; "", "0.0.0.0" and "::" listen on
  // everything, IPv6 included, as nats-server does. Of a name with several addresses the first is
  // listened on, IPv4 before IPv6; that it is taken is an error, whatever the others are.
  // `family` restricts both wildcards and names to one IP version.
  Result<void> bind(const std::string& host, int port, AddressFamily family = AddressFamily::any);
  // The same, once `host` was looked up.
  Result<void> bind_to(std::span<const SocketAddress> addresses, const std::string& host, int port);
  // Takes a socket that listens already, and has no port. `name` stands for the host in errors.
  void adopt(int fd, const std::string& name);
  // Starts accepting on `loop`. The callbacks may close() the listener, not destroy it.
  Result<void> start(Loop& loop, OnAccept on_accept, OnExhausted on_exhausted = nullptr);
  void close();  // idempotent
  // While it is held, new connections wait in the kernel's backlog. After start(); the callbacks may call it.
  void hold(bool held);
  int descriptor() const { return fd_; }  // -1 once it is closed
  int port() const { return port_; }
  const std::string& host() const { return host_; }

 private:
  // `fd`: the result of listen_on().
  Result<void> bound(int fd, const char* where, const std::string& host, int port);
  static void on_poll(void* self, int events);
  void watch();
  void accept_all();
  void tell(int sys_errno);
  bool shed_one();  // false: not even that
  void pause();

  PollHandle poll_;
  OnAccept on_accept_;
  OnExhausted on_exhausted_;
  int64_t told_ns_ = 0;
  std::string host_;
  int fd_ = -1;
  int spare_fd_ = -1;
  int port_ = 0;
  bool held_ = false;
  uv_timer_t* pause_ = nullptr;
};

}  // namespace pipit::net
