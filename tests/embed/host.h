// Host: a program with a server, in each way of running one. Only the public interface is used. Mode::asio needs PIPIT_TEST_ASIO.
#pragma once
#include <doctest/doctest.h>
#include <poll.h>
#include <uv.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "pipit/connect.h"
#include "pipit/server.h"
#include "tests/support/deadline.h"
#ifdef PIPIT_TEST_ASIO
#include "pipit/asio.h"
#endif

namespace pipit::test {

inline constexpr std::chrono::milliseconds kHostPatience{40'000};

// `socket`: the server has one reactor, and the program's clients connect to its port.
enum class Mode : uint8_t { socket, one_reactor, two_reactors, poll, libuv, asio };

template <class T>
T must(Result<T> result) {
  REQUIRE_MESSAGE(result.ok(), result.error().where << ": " << result.error().text);
  return std::move(result).value();
}
inline void must(const Result<void>& result) {
  REQUIRE_MESSAGE(result.ok(), result.error().where << ": " << result.error().text);
}

// An empty `store_dir` leaves JetStream off.
inline Options host_options(const std::string& store_dir = {}) {
  Options options;
  options.host = options.websocket.host = options.mqtt.host = options.leafnodes.host = "127.0.0.1";
  options.port = -1;
  options.lame_duck_grace_period_ns = 1'000'000;
  options.lame_duck_duration_ns = 10'000'000;
  options.jetstream.enabled = !store_dir.empty();
  options.jetstream.sync_always = false;
  options.jetstream.store_dir = store_dir;
  return options;
}

class Host {
 public:
  Host(Mode mode, Options given) : options(std::move(given)), mode_(mode) {
    options.reactors = mode == Mode::two_reactors ? 2 : mode == Mode::poll ? 0 : 1;
    if (mode == Mode::libuv) {
      REQUIRE(uv_loop_init(&loop_) == 0);
      options.loop = &loop_;
    }
#ifdef PIPIT_TEST_ASIO
    if (mode == Mode::asio) {
      server = must(serve(io_, options));
      return;
    }
#endif
    server = must(Server::create(options));
    must(server->start());
  }
  ~Host() {
    server.reset();
    if (mode_ != Mode::libuv) return;
    uv_run(&loop_, UV_RUN_DEFAULT);
    CHECK(uv_loop_close(&loop_) == 0);
  }
  Host(const Host&) = delete;
  Host& operator=(const Host&) = delete;

  Mode mode() const { return mode_; }
  bool runs_server() const { return mode_ >= Mode::poll; }

  std::unique_ptr<Client> client(std::function<void(const Error&)> on_error = nullptr) const {
    if (mode_ != Mode::socket) return must(server->connect({.on_error = std::move(on_error)}));
    ConnectOptions remote;
    remote.timeout = kHostPatience;
    remote.max_reconnects = 0;
    remote.on_error = std::move(on_error);
    return must(
        pipit::connect("nats://127.0.0.1:" + std::to_string(server->client_port()), remote));
  }

  // Runs the server until `holds` returns true. False: the patience is over.
  [[nodiscard]] bool until(const std::function<bool()>& holds) {
    for (const Deadline deadline(kHostPatience); !holds(); run_a_little())
      if (deadline.passed()) return false;
    return true;
  }
  // Makes `calls`, which may wait, on another thread, and runs the server meanwhile.
  void beside(const std::function<void()>& calls) {
    std::atomic<bool> done{false};
    std::thread thread([&] {
      calls();
      done = true;
    });
    CHECK(until([&] { return done.load(); }));
    thread.join();
  }
  // The same for one call, which has to succeed.
  template <class Call>
  auto call(const Call& waiting) {
    decltype(waiting()) result = Error{Errc::timeout, 0, "Host::call", "it was not made"};
    beside([&] { result = waiting(); });
    return must(std::move(result));
  }
  void stop() {
    if (mode_ != Mode::libuv) return server->stop();
    const auto stopped = std::make_shared<bool>(false);
    server->stop([stopped] { *stopped = true; });
    CHECK(until([&] { return *stopped; }));
  }

  Options options;
  std::shared_ptr<Server> server;

 private:
  // No wait is longer than a millisecond, because other threads change what the program waits for.
  void run_a_little() {
#ifdef PIPIT_TEST_ASIO
    if (mode_ == Mode::asio) return void(io_.run_one_for(std::chrono::milliseconds(1)));
#endif
    pollfd watched{-1, POLLIN, 0};
    bool has_work = false;
    if (mode_ == Mode::libuv) {
      uv_run(&loop_, UV_RUN_NOWAIT);
      watched.fd = uv_backend_fd(&loop_);
      has_work = uv_backend_timeout(&loop_) == 0;
    } else if (mode_ == Mode::poll && server->poll().ok()) {
      watched.fd = server->fd();
      has_work = server->timeout().count() == 0;
    }
    if (!has_work) ::poll(&watched, 1, 1);
  }

  const Mode mode_;
  uv_loop_t loop_{};
#ifdef PIPIT_TEST_ASIO
  asio::io_context io_;
#endif
};

}  // namespace pipit::test
