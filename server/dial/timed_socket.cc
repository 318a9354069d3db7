#include "server/dial/timed_socket.h"

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <span>

#include "protocol/peer_time.h"
#include "transport/platform/error.h"
#include "transport/platform/unix_socket_file.h"

namespace pipit::web {

TimedSocket::~TimedSocket() {
  if (fd_ >= 0) net::close_socket(fd_);
}

std::string TimedSocket::find_host(const std::string& host, int port) {
  std::string fault;
  addresses_ = look_up(
      host, port, deadline_,
      [this] { return net::wait_for_socket(-1, net::Ready::to_read, cancelled_, 0) == -ECANCELED; },
      fault);
  failed_.sort(addresses_);
  tried_ = 0;
  timed_out_ = addresses_.empty() && Clock::now() >= deadline_;
  return fault;
}

std::string TimedSocket::connect_to_host() {
  // The addresses share the timeout, because a machine may have an IPv6 route that drops packets.
  auto left = static_cast<int>(addresses_.size() - tried_);
  int last = ECONNREFUSED;
  while (has_next_address()) {
    const Clock::time_point now = Clock::now();
    last = try_address(addresses_[tried_++], now + (deadline_ - now) / left--);
    if (last == 0 || last == ECANCELED) break;
    failed_.add(address());
  }
  return text_of(last);
}

std::string TimedSocket::send_all(std::string_view bytes) {
  while (!bytes.empty()) {
    const iovec part{const_cast<char*>(bytes.data()), bytes.size()};
    const ptrdiff_t done = net::send_parts(fd_, {&part, 1});
    if (done >= 0)
      bytes.remove_prefix(static_cast<size_t>(done));
    else if (const int fault = wait_after(done, net::Ready::to_write); fault != 0)
      return text_of(fault);
  }
  return {};
}

std::string TimedSocket::receive(std::string& out) {
  char part[16384];
  while (true) {
    // The deadline also applies to a peer that never stops sending.
    if (left_ms(deadline_) == 0) return text_of(ETIMEDOUT);
    const ptrdiff_t got = net::receive_bytes(fd_, std::as_writable_bytes(std::span(part)));
    if (got >= 0) {
      out.append(part, static_cast<size_t>(got));
      return {};
    }
    if (const int fault = wait_after(got, net::Ready::to_read); fault != 0) return text_of(fault);
  }
}

// This and the following return 0, or errno.
int TimedSocket::try_address(const net::SocketAddress& address, Clock::time_point until) {
  if (fd_ >= 0) net::close_socket(fd_);
  fd_ = unix_path_.empty() ? net::begin_connect(address) : net::begin_unix_connect(unix_path_);
  if (fd_ < 0) return -fd_;
  const int fault = wait(net::Ready::to_write, until);
  return fault != 0 ? fault : -net::connect_error(fd_);
}

// `failure`: the negative result of a call.
int TimedSocket::wait_after(ptrdiff_t failure, net::Ready ready) {
  return failure == -EAGAIN ? wait(ready, deadline_) : static_cast<int>(-failure);
}

int TimedSocket::wait(net::Ready ready, Clock::time_point until) {
  while (true) {
    const int left = left_ms(until);
    if (left == 0) return ETIMEDOUT;
    const Clock::time_point began = Clock::now();
    const int result = net::wait_for_socket(fd_, ready, cancelled_, left);
    // A wait that ends this late was interrupted by a pause of the process. A peer that has answered keeps its remaining time.
    if (const Clock::time_point now = Clock::now();
        result == 0 && now - until >= std::chrono::nanoseconds(PeerTime::kShortestPauseNs))
      deadline_ += now - began;
    if (result != -EAGAIN) return -result;
  }
}

// At least 1 before `until`.
int TimedSocket::left_ms(Clock::time_point until) {
  using std::chrono::milliseconds;
  const int64_t left = std::chrono::ceil<milliseconds>(until - Clock::now()).count();
  return static_cast<int>(std::clamp<int64_t>(left, 0, 60'000));
}

std::string TimedSocket::text_of(int fault) {
  timed_out_ = fault == ETIMEDOUT;
  if (fault == 0) return {};
  return timed_out_ ? "timed out waiting for the response" : net::error_text(fault);
}

}  // namespace pipit::web
