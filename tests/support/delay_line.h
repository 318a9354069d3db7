// DelayLine: a port on loopback that leads to another one, with a delay in each direction. A test can cut its connections,
// hold back what the server sends, and count what the clients have sent. Any thread. Not for Windows.
#pragma once
#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <deque>
#include <functional>
#include <list>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

namespace pipit::test {

class DelayLine {
 public:
  DelayLine(int target, std::chrono::milliseconds delay) : target_(target), delay_(delay) {
    sockaddr_in own = loopback(0);
    socklen_t size = sizeof own;
    auto* const any = reinterpret_cast<sockaddr*>(&own);
    if (::bind(listener_, any, size) != 0 || ::listen(listener_, SOMAXCONN) != 0 ||
        ::getsockname(listener_, any, &size) != 0)
      std::abort();
    port_ = ntohs(own.sin_port);
    thread_ = std::thread([this] { run(); });
  }
  DelayLine(const DelayLine&) = delete;
  DelayLine& operator=(const DelayLine&) = delete;
  ~DelayLine() {
    ends_ = true;
    thread_.join();
    ::close(listener_);
  }

  std::string url() const { return "nats://127.0.0.1:" + std::to_string(port_); }
  // Cuts all connections, once, when `bytes` more have reached the clients.
  void cut_after(uint64_t bytes) { cut_at_ = passed_down_ + bytes; }
  // Nothing reaches the clients from the moment that one has sent `text` for the `count`-th time, until release().
  void hold_from(std::string text, size_t count) {
    const std::lock_guard lock(mutex_);
    hold_text_ = std::move(text);
    hold_count_ = count;
  }
  void release() { hold_from({}, 0); }
  // `edit` may change each piece that the server sends.
  void edit(std::function<void(std::string&)> edit) {
    const std::lock_guard lock(mutex_);
    edit_ = std::move(edit);
  }
  // Forgets what the clients have sent, and keeps what they send from now on for count().
  void record() {
    const std::lock_guard lock(mutex_);
    records_ = true;
    sent_.clear();
  }
  size_t count(std::string_view text) {
    const std::lock_guard lock(mutex_);
    return count_locked(text);
  }

 private:
  using Clock = std::chrono::steady_clock;
  // One direction of a connection. An empty piece is its end.
  struct Way {
    int from, to;
    std::deque<std::pair<Clock::time_point, std::string>> pieces = {};
    bool has_ended = false;
  };
  struct Connection {
    Connection(int client, int server) : up{client, server}, down{server, client} {}
    Connection(const Connection&) = delete;
    ~Connection() {
      ::close(up.from);
      ::close(up.to);
    }
    Way up, down;
  };

  static sockaddr_in loopback(int port) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(static_cast<uint16_t>(port));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return address;
  }

  size_t count_locked(std::string_view text) const {
    size_t found = 0;
    for (size_t at = sent_.find(text); at != sent_.npos; at = sent_.find(text, at + 1)) ++found;
    return found;
  }

  void run() {
    while (!ends_) {
      std::vector<pollfd> sockets{{listener_, POLLIN, 0}};
      bool is_busy = false;
      for (const Connection& each : connections_)
        for (const Way* const way : {&each.up, &each.down}) {
          if (!way->has_ended) sockets.push_back({way->from, POLLIN, 0});
          is_busy = is_busy || !way->pieces.empty();
        }
      ::poll(sockets.data(), sockets.size(), is_busy ? 1 : 10);
      if (sockets[0].revents != 0) accept();
      const std::lock_guard lock(mutex_);
      connections_.remove_if([this](Connection& each) {
        read(each.up, true);
        read(each.down, false);
        const bool holds = hold_count_ > 0 && count_locked(hold_text_) >= hold_count_;
        // A server that has closed may still have sent something.
        if (!write(each.up, false) && !each.down.has_ended) return true;
        return !holds && !write(each.down, true);
      });
      if (uint64_t at = cut_at_; passed_down_ >= at && cut_at_.compare_exchange_strong(at, kNever))
        connections_.clear();
    }
  }

  void accept() {
    const int client = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC);
    if (client < 0) return;
    const int server = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1;
    connections_.emplace_back(client, server);
    for (const int each : {client, server})
      ::setsockopt(each, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    const sockaddr_in address = loopback(target_);
    if (::connect(server, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
      connections_.pop_back();
  }

  void read(Way& way, bool is_up) {
    if (way.has_ended) return;
    const ssize_t got = ::recv(way.from, room_.data(), room_.size(), MSG_DONTWAIT);
    if (got < 0 && errno == EAGAIN) return;
    way.has_ended = got <= 0;
    std::string piece(room_.data(), way.has_ended ? 0 : static_cast<size_t>(got));
    if (is_up && records_) sent_ += piece;
    if (!is_up && edit_) edit_(piece);
    way.pieces.emplace_back(Clock::now() + delay_, std::move(piece));
  }

  // False: the connection is over.
  bool write(Way& way, bool is_down) {
    while (!way.pieces.empty() && way.pieces.front().first <= Clock::now()) {
      std::string& piece = way.pieces.front().second;
      if (piece.empty()) return false;
      if (is_down && passed_down_ >= cut_at_) break;
      const ssize_t sent = ::send(way.to, piece.data(), piece.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
      if (sent < 0) return errno == EAGAIN;
      if (is_down) passed_down_ += static_cast<uint64_t>(sent);
      if (piece.erase(0, static_cast<size_t>(sent)).empty()) way.pieces.pop_front();
    }
    return true;
  }

  static constexpr uint64_t kNever = UINT64_MAX;

  const int target_;
  const std::chrono::milliseconds delay_;
  const int listener_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  int port_ = 0;
  std::atomic<bool> ends_{false};
  std::atomic<uint64_t> passed_down_{0}, cut_at_{kNever};
  std::list<Connection> connections_;  // the thread's
  std::vector<char> room_ = std::vector<char>(size_t{256} << 10);
  std::mutex mutex_;  // of what follows
  bool records_ = false;
  std::string sent_, hold_text_;
  size_t hold_count_ = 0;
  std::function<void(std::string&)> edit_;
  std::thread thread_;
};

}  // namespace pipit::test
