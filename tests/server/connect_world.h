// What the tests of pipit::connect() need: servers, a script in place of one, and a record of a client's reports.
#pragma once
#include <doctest/doctest.h>

#include <algorithm>
#include <cerrno>
#include <condition_variable>
#include <csignal>
#include <future>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pipit/connect.h"
#include "pipit/pipit.h"
#include "tests/server/any_server.h"
#include "tests/support/server_process.h"
#include "transport/platform/socket.h"

namespace pipit::test {

using State = ClientStatus::State;

inline std::string loopback_url(int port, std::string_view start = "nats://") {
  return std::string(start) + "127.0.0.1:" + std::to_string(port);
}

// A server with this configuration: the genuine one if $PIPIT_TEST_SERVER is "genuine", else a Pipit in this process.
class ConfiguredServer {
 public:
  explicit ConfiguredServer(const std::string& more = {}) {
    const std::string config = "host: 127.0.0.1, port: -1\n" + more + "\n";
    if (is_genuine()) {
      REQUIRE(genuine.start(genuine_server(), config, Deadline(kPatience)) == "");
      port = genuine.client_port();
      websocket_port = genuine.websocket_port();
      return;
    }
    pipit_error error{};
    const int code =
        pipit_server_open(PIPIT_ABI, {config.data(), config.size()}, nullptr, &own_, &error);
    REQUIRE_MESSAGE(code == 0, std::string(error.text));
    REQUIRE(pipit_server_start(own_, &error) == 0);
    port = pipit_server_client_port(own_);
    websocket_port = pipit_server_websocket_port(own_);
  }
  ConfiguredServer(const ConfiguredServer&) = delete;
  ConfiguredServer& operator=(const ConfiguredServer&) = delete;
  ~ConfiguredServer() { stop(); }

  std::string url(std::string_view start = "nats://") const { return loopback_url(port, start); }
  void stop() {
    genuine.kill();
    pipit_server_close(std::exchange(own_, nullptr));
  }
  void lame_duck() {
    genuine.signal(SIGUSR2);
    if (own_ != nullptr)
      REQUIRE(pipit_server_lame_duck(own_, nullptr, nullptr, nullptr, nullptr) == 0);
  }

  int port = 0, websocket_port = 0;
  ServerProcess genuine;

 private:
  pipit_server* own_ = nullptr;
};

// A port on which the test itself plays the server, for one connection at a time.
class ScriptedServer {
 public:
  ScriptedServer() { REQUIRE(listener_ >= 0); }
  ScriptedServer(const ScriptedServer&) = delete;
  ScriptedServer& operator=(const ScriptedServer&) = delete;
  ~ScriptedServer() {
    hang_up();
    net::close_socket(listener_);
  }

  int port() const { return net::local_port(listener_); }
  std::string url() const { return loopback_url(port()); }
  void accept() {
    hang_up();
    const Deadline deadline(kPatience);
    net::PeerAddress peer;
    while ((fd_ = net::accept_connection(listener_, peer)) < 0 && !deadline.passed())
      net::wait_for_socket(listener_, net::Ready::to_read, -1, deadline.remaining_ms());
    REQUIRE(fd_ >= 0);
  }
  // Accepts a connection, and returns its CONNECT. `fields`: of the INFO; `answer`: to the login.
  std::string greet(const std::string& fields = R"("headers":true)",
                    std::string_view answer = "PONG\r\n") {
    accept();
    say("INFO {" + fields + "}\r\n");
    std::string connect = until("PING\r\n");
    say(answer);
    return connect;
  }
  // Stops early if the client has gone.
  void say(std::string_view text) const {
    const Deadline deadline(kPatience);
    for (std::string own(text); !own.empty() && !deadline.passed();) {
      const iovec part{own.data(), own.size()};
      const ptrdiff_t sent = net::send_parts(fd_, {&part, 1});
      if (sent < 0 && sent != -EAGAIN) return;
      if (sent > 0)
        own.erase(0, static_cast<size_t>(sent));
      else
        net::wait_for_socket(fd_, net::Ready::to_write, -1, deadline.remaining_ms());
    }
  }
  // What the client has sent since the last call, before `end`.
  std::string until(std::string_view end) {
    const Deadline deadline(kPatience);
    size_t at = 0;
    for (size_t from = 0; (at = heard_.find(end, from)) == std::string::npos;) {
      from = heard_.size() - std::min(heard_.size(), end.size());
      std::string room(size_t{64} * 1024, '\0');
      const ptrdiff_t got = net::receive_bytes(fd_, std::as_writable_bytes(std::span(room)));
      if (got > 0)
        heard_.append(room, 0, static_cast<size_t>(got));
      else if (got == -EAGAIN && !deadline.passed())
        net::wait_for_socket(fd_, net::Ready::to_read, -1, deadline.remaining_ms());
      else
        FAIL("no ", std::string(end), " in ", heard_.substr(0, 400));
    }
    std::string before = heard_.substr(0, at);
    heard_.erase(0, at + end.size());
    return before;
  }
  // Returns when the client has read all that was said.
  void sync() {
    say("PING\r\n");
    until("PONG\r\n");
  }
  // Waits for the end of the connection. False: bytes have come instead.
  bool has_ended() const {
    std::byte next{};
    net::wait_for_socket(fd_, net::Ready::to_read, -1, Deadline(kPatience).remaining_ms());
    return net::receive_bytes(fd_, {&next, 1}) == 0;
  }
  void hang_up() {
    if (fd_ >= 0) net::close_socket(std::exchange(fd_, -1));
    heard_.clear();
  }

 private:
  static int listen() {
    const char* where = "";
    return net::listen_on({net::parse_ip("127.0.0.1")}, where);
  }

  const int listener_ = listen();
  int fd_ = -1;
  std::string heard_;
};

// What callbacks have got, for the test's thread.
template <class T>
class Record {
 public:
  void add(T item) {
    const std::lock_guard lock(mutex_);
    items_.push_back(std::move(item));
    changed_.notify_all();
  }
  // Waits for the first one that next() has not returned.
  T next() {
    std::unique_lock lock(mutex_);
    REQUIRE(changed_.wait_for(lock, kPatience, [this] { return taken_ < items_.size(); }));
    return items_[taken_++];
  }
  std::vector<T> all() {
    const std::lock_guard lock(mutex_);
    return items_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<T> items_;
  size_t taken_ = 0;
};

// A client, and all that it reports.
struct Observed {
  Observed() {
    options.timeout = kPatience;
    options.randomize = false;
    options.reconnect_wait = options.reconnect_jitter = options.reconnect_jitter_tls =
        std::chrono::milliseconds(16);
    options.on_status = [this](const ClientStatus& status) { statuses.add(status); };
    options.on_error = [this](const Error& error) { errors.add(error); };
  }
  Client* operator->() const { return client.get(); }

  void take(Result<std::unique_ptr<Client>> made) {
    REQUIRE_MESSAGE(made.ok(), made.error().text);
    client = std::move(made).value();
  }
  void connect(const std::string& urls) { take(pipit::connect(urls, options)); }
  // Connects while `script` plays the server.
  template <class Script>
  Result<std::unique_ptr<Client>> attempt(const std::string& urls, const Script& script) {
    const auto made = std::make_shared<std::promise<Result<std::unique_ptr<Client>>>>();
    auto future = made->get_future();
    REQUIRE(pipit::connect(urls, options, [made](auto result) {
              made->set_value(std::move(result));
            }).ok());
    script();
    REQUIRE(future.wait_for(kPatience) == std::future_status::ready);
    return future.get();
  }
  void connect(ScriptedServer& server) {
    take(attempt(server.url(), [&] { server.greet(); }));
  }
  // Its payloads go to `messages`.
  Subscription subscribe(std::string_view subject, std::string_view queue = {}) {
    auto made = client->subscribe(
        subject, queue, [this](const MessageView& got) { messages.add(std::string(got.payload)); });
    REQUIRE_MESSAGE(made.ok(), made.error().text);
    return std::move(made).value();
  }
  // Checks that a message gets to the server and back.
  void hears_itself(const std::string& payload = "hello") {
    const Subscription own = subscribe("itself");
    REQUIRE(client->publish("itself", payload).ok());
    CHECK((messages.next() == payload));
  }

  ConnectOptions options;
  Record<ClientStatus> statuses;
  Record<Error> errors;
  Record<std::string> messages;
  std::unique_ptr<Client> client;
};

template <class T>
Errc code_in(const Result<T>& result) {
  return result.ok() ? Errc::ok : result.error().code;
}
inline bool contains(std::string_view text, std::string_view part) {
  return text.find(part) != std::string_view::npos;
}

}  // namespace pipit::test
