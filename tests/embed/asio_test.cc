// Proves what pipit/asio.h promises. Each case ends when io.run() runs out of work, so a missing
// wake-up or a handler that is never called is a test that does not end.
#include "pipit/asio.h"

#include <doctest/doctest.h>

#include <chrono>
#include <exception>
#include <functional>
#include <future>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>

namespace {

using namespace std::chrono_literals;
using asio::use_awaitable;

pipit::Options without_ports() {
  pipit::Options options;
  options.dont_listen = true;
  return options;
}

void rethrow(const std::exception_ptr& error) {
  if (error) std::rethrow_exception(error);
}

asio::awaitable<void> answer(pipit::Client& client, pipit::Feed<pipit::Message> asked) {
  while (auto question = co_await pipit::async_next(asked, use_awaitable))
    CHECK(client.respond(*question.value(), "noon").ok());
}

asio::awaitable<void> ask_and_stop(pipit::Server& server, pipit::Client& client, int& answers) {
  const std::thread::id own = std::this_thread::get_id();
  for (int n = 0; n < 100; ++n) {
    const auto reply = co_await pipit::async_request(client, "time", "", 1h, use_awaitable);
    if (reply.ok() && reply.value()->payload == "noon" && std::this_thread::get_id() == own)
      ++answers;
  }
  auto quiet = pipit::subscribe(client, "quiet").value();
  const auto none = co_await pipit::async_next(quiet, 5ms, use_awaitable);
  CHECK(none.error().code == pipit::Errc::timeout);
  const auto stopped = co_await pipit::async_stop(server, use_awaitable);
  CHECK(stopped.ok());
}

TEST_CASE("coroutines of Asio stay on their thread, whoever runs the server") {
  asio::io_context io;
  std::shared_ptr<pipit::Server> server;
  SUBCASE("on the io_context") { server = pipit::serve(io, without_ports()).value(); }
  SUBCASE("on threads of its own") {
    server = pipit::Server::create(without_ports()).value();
    REQUIRE(server->start().ok());
  }
  const auto client = server->connect().value();
  int answers = 0;
  asio::co_spawn(io, answer(*client, pipit::subscribe(*client, "time").value()), rethrow);
  asio::co_spawn(io, ask_and_stop(*server, *client, answers), rethrow);
  io.run();
  CHECK(answers == 100);
}

asio::awaitable<void> count_closed(pipit::Client& client, int& closed) {
  const auto reply = co_await pipit::async_request(client, "silent", "", 1h, use_awaitable);
  if (!reply.ok() && reply.error().code == pipit::Errc::closed) ++closed;
}

TEST_CASE("10,000 pending awaits under Asio resume once, with closed") {
  asio::io_context io;
  auto server = pipit::serve(io, without_ports()).value();
  const auto client = server->connect().value();
  constexpr int kCount = 10'000;
  int asked = 0, closed = 0;
  asio::steady_timer idle(io);
  bool destroys = false;
  SUBCASE("a handler stops the server") {}
  SUBCASE("a handler destroys it") { destroys = true; }
  const auto silent = client->subscribe("silent", [&](const pipit::MessageView&) {
    if (++asked < kCount) return;
    idle.expires_after(1ms);
    idle.async_wait([&](const auto&) { destroys ? server.reset() : server->stop(); });
  });
  for (int n = 0; n < kCount; ++n) asio::co_spawn(io, count_closed(*client, closed), rethrow);
  io.run();
  CHECK(closed == kCount);
}

TEST_CASE("futures and plain handlers are tokens, and a wait can be cancelled") {
  asio::io_context io;
  const auto server = pipit::Server::create(without_ports()).value();
  REQUIRE(server->start().ok());
  const auto client = server->connect().value();
  auto feed = pipit::subscribe(*client, "news").value();
  asio::cancellation_signal cancel;
  pipit::Errc code = pipit::Errc::ok;
  const auto on_end = [&](const pipit::Result<pipit::Message>& got) { code = got.error().code; };
  pipit::async_next(feed,
                    asio::bind_cancellation_slot(cancel.slot(), asio::bind_executor(io, on_end)));
  CHECK(pipit::async_flush(*client, 1h, asio::use_future).get().ok());
  cancel.emit(asio::cancellation_type::terminal);
  io.run();
  CHECK(code == pipit::Errc::closed);

  std::promise<pipit::Result<pipit::Message>> news;
  auto arrived = news.get_future();
  pipit::async_next(feed, [to = std::move(news)](pipit::Result<pipit::Message> got) mutable {
    to.set_value(std::move(got));
  });
  REQUIRE(client->publish("news", "kept").ok());
  CHECK(arrived.get().value()->payload == "kept");
}

TEST_CASE("a plain handler that asks for the next message does not run inside itself") {
  const auto server = pipit::Server::create(without_ports()).value();
  REQUIRE(server->start().ok());
  const auto client = server->connect().value();
  auto feed = pipit::subscribe(*client, "n").value();
  constexpr int kCount = 100;
  for (int n = 0; n < kCount; ++n) REQUIRE(client->publish("n", std::to_string(n)).ok());
  REQUIRE(client->flush(1h).ok());
  int read = 0;
  bool running = false;
  std::function<void(pipit::Result<pipit::Message>)> on_message;
  on_message = [&](const pipit::Result<pipit::Message>& message) {
    CHECK_FALSE(std::exchange(running, true));
    CHECK(message.value()->payload == std::to_string(read));
    if (++read < kCount) pipit::async_next(feed, on_message);
    running = false;
  };
  pipit::async_next(feed, on_message);
  CHECK(read == kCount);
}

TEST_CASE("run() on another thread than serve() says so") {
  asio::io_context io;
  const auto server = pipit::serve(io, without_ports()).value();
  server->connections([](const auto&) {});
  std::thread([&] { CHECK_THROWS_AS(io.run(), std::logic_error); }).join();
}

}  // namespace
