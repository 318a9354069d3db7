// TimedSocket: a blocking connection, by TCP or a Unix socket, with a deadline and cancellation. One thread.
#pragma once
#include <chrono>
#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "server/address/name_lookup.h"
#include "server/dial/failed_addresses.h"
#include "transport/platform/socket.h"

namespace pipit::web {

class TimedSocket {
 public:
  using Clock = std::chrono::steady_clock;
  // All calls fail with ECANCELED once the caller's descriptor `cancelled` is readable. `failed`
  // outlives this.
  TimedSocket(Clock::time_point deadline, int cancelled, FailedAddresses& failed)
      : deadline_(deadline), cancelled_(cancelled), failed_(failed) {}
  ~TimedSocket();
  TimedSocket(const TimedSocket&) = delete;

  // Call this instead of find_host(): a Unix socket is then the only address.
  void use_unix_path(const std::string& path) {
    unix_path_ = path;
    addresses_.resize(1);
  }

  // These functions return an error text, or an empty string. See also timed_out().
  std::string find_host(const std::string& host, int port);
  // Connects to the first address of find_host() that accepts, and adds those before it to `failed`. A further call
  // closes that connection, and continues with the next address.
  std::string connect_to_host();
  std::string send_all(std::string_view bytes);
  // Appends received bytes to `out`; appends none if the peer has closed the connection.
  std::string receive(std::string& out);

  // After connect_to_host(): the address that it tried last, and whether any is left.
  const net::SocketAddress& address() const { return addresses_[tried_ - 1]; }
  bool has_next_address() const { return tried_ < addresses_.size(); }
  bool timed_out() const { return timed_out_; }
  // Sets the deadline for later calls.
  void extend(Clock::time_point deadline) { deadline_ = deadline; }
  // The connected descriptor, which is non-blocking and the caller's from now on.
  int release() { return std::exchange(fd_, -1); }

 private:
  int try_address(const net::SocketAddress& address, Clock::time_point until);
  int wait(net::Ready ready, Clock::time_point until);
  int wait_after(ptrdiff_t failure, net::Ready ready);
  static int left_ms(Clock::time_point until);
  std::string text_of(int fault);

  Clock::time_point deadline_;
  const int cancelled_;
  FailedAddresses& failed_;
  Addresses addresses_;
  std::string unix_path_;  // empty: TCP
  size_t tried_ = 0;
  int fd_ = -1;
  bool timed_out_ = false;
};

}  // namespace pipit::web
