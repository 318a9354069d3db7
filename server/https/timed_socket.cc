#include "server/https/timed_socket.h"

#include <netdb.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstring>

namespace pipit::web {

TimedSocket::~TimedSocket() {
  if (fd_ >= 0) close(fd_);
}

std::string TimedSocket::find_host(const std::string& host, int port) {
  std::string fault;
  addresses_ = look_up(
      host, port, deadline_,
      [this] {
        pollfd entry{cancelled_, POLLIN, 0};
        return poll(&entry, 1, 0) > 0;
      },
      fault);
  timed_out_ = addresses_ == nullptr && Clock::now() >= deadline_;
  return fault;
}

std::string TimedSocket::connect_to_host() {
  // They share the time: a machine may have a route for IPv6 on which nothing answers.
  int left = 0;
  for (const addrinfo* at = addresses_.get(); at != nullptr; at = at->ai_next) ++left;
  int last = ECONNREFUSED;
  for (const addrinfo* at = addresses_.get(); at != nullptr; at = at->ai_next, --left) {
    const Clock::time_point now = Clock::now();
    last = try_address(*at, now + (deadline_ - now) / left);
    if (last == 0 || last == ECANCELED) break;
  }
  return text_of(last);
}

std::string TimedSocket::send_all(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t done = send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (done >= 0)
      bytes.remove_prefix(static_cast<size_t>(done));
    else if (const int fault = until_ready(POLLOUT); fault != 0)
      return text_of(fault);
  }
  return {};
}

std::string TimedSocket::receive(std::string& out) {
  char part[16384];
  while (true) {
    // Somebody may send without an end.
    if (left_ms(deadline_) == 0) return text_of(ETIMEDOUT);
    const ssize_t got = recv(fd_, part, sizeof part, 0);
    if (got >= 0) {
      out.append(part, static_cast<size_t>(got));
      return {};
    }
    if (const int fault = until_ready(POLLIN); fault != 0) return text_of(fault);
  }
}

// This and the following return 0, or errno.
int TimedSocket::try_address(const addrinfo& address, Clock::time_point until) {
  if (fd_ >= 0) close(fd_);
  fd_ = socket(address.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd_ < 0) return errno;
  if (connect(fd_, address.ai_addr, address.ai_addrlen) == 0) return 0;
  if (errno != EINPROGRESS) return errno;
  if (const int fault = wait(POLLOUT, until); fault != 0) return fault;
  int fault = 0;
  socklen_t size = sizeof fault;
  getsockopt(fd_, SOL_SOCKET, SO_ERROR, &fault, &size);
  return fault;
}

// After a call that has failed.
int TimedSocket::until_ready(short events) {
  if (errno == EINTR) return 0;
  return errno == EAGAIN || errno == EWOULDBLOCK ? wait(events, deadline_) : errno;
}

int TimedSocket::wait(short events, Clock::time_point until) {
  while (true) {
    const int left = left_ms(until);
    if (left == 0) return ETIMEDOUT;
    pollfd entries[] = {{fd_, events, 0}, {cancelled_, POLLIN, 0}};
    const int ready = poll(entries, 2, left);
    if (ready < 0 && errno != EINTR) return errno;
    if (ready > 0) return entries[1].revents != 0 ? ECANCELED : 0;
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
  return timed_out_ ? "there is no whole answer in time" : std::strerror(fault);
}

}  // namespace pipit::web
