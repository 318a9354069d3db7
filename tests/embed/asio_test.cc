// Proves what pipit/asio.h promises. Each case ends when io.run() runs out of work, so a missing
// wake-up or a handler that is never called is a test that does not end.
#include "pipit/asio.h"

#include <doctest/doctest.h>

#include <chrono>
#include <cstdint>
#include <exception>
#include <functional>
#include <future>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include "pipit_config.h"
#include "tests/support/tcp_client.h"
#include "tests/support/temp_dir.h"

#ifdef PIPIT_BOOST_ASIO
namespace asio = boost::asio;
#else
#include <asio/experimental/deferred.hpp>
#endif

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
  if (!reply.ok() && reply.error().code == pipit::Errc::closed && !reply.error().cancelled)
    ++closed;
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
  const auto on_end = [&](const pipit::Result<pipit::Message>& got) {
    code = got.error().code;
    CHECK(got.error().cancelled);
  };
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

using Reply = pipit::Result<pipit::Message>;

// A server on the io_context, and a client that answers each request to "echo" with its payload.
struct Echo {
  // A handler that expects `payload`. The last one stops the server.
  auto expect(std::string payload) {
    ++open;
    return [this, payload = std::move(payload)](Reply reply) {
      CHECK(reply->payload == payload);
      if (--open == 0) server->stop();
    };
  }

  asio::io_context io;
  const std::shared_ptr<pipit::Server> server = *pipit::serve(io, without_ports());
  const std::unique_ptr<pipit::Client> client = *server->connect();
  const pipit::Subscription service =
      *client->subscribe("echo", [this](const pipit::MessageView& request) {
        CHECK(client->respond(request, request.payload).ok());
      });
  int open = 0;
};

asio::awaitable<Reply> ask_echo(pipit::Client& client) {
  co_return co_await pipit::async_request(client, "echo", "spawned", 1h, use_awaitable);
}

TEST_CASE("strands and co_spawn of a Result are served, and a deferred call owns its arguments") {
#ifdef PIPIT_BOOST_ASIO
  const auto deferred = asio::deferred;
#else
  const auto deferred = asio::experimental::deferred;
#endif
  Echo echo;
  const auto on = [&](const auto& strand) {
    const auto check = [&strand, then = echo.expect("strand")](Reply reply) {
      CHECK(strand.running_in_this_thread());
      then(std::move(reply));
    };
    pipit::async_request(*echo.client, "echo", "strand", 1h, asio::bind_executor(strand, check));
  };
  const asio::io_context::strand old_strand(echo.io);
  const auto new_strand = asio::make_strand(echo.io);
  on(old_strand);
  on(new_strand);
  asio::co_spawn(echo.io, ask_echo(*echo.client),
                 [then = echo.expect("spawned")](const std::exception_ptr&, Reply reply) {
                   then(std::move(reply));
                 });
  std::string payload = "first";
  auto first = pipit::async_request(*echo.client, "echo", payload, 1h, deferred);
  payload = "second";
  auto second = pipit::async_request(*echo.client, "echo", std::string_view(payload), 1h, deferred);
  payload.assign(100, 'x');
  std::move(first)(asio::bind_executor(echo.io, echo.expect("first")));
  std::move(second)(asio::bind_executor(echo.io, echo.expect("second")));
  echo.io.run();
  CHECK(echo.open == 0);
}

#ifdef PIPIT_BOOST_ASIO
TEST_CASE("an any_completion_handler runs on its executor, and never inside the call") {
  using Any = asio::any_completion_handler<void(Reply)>;
  Echo echo;
  const auto ask = [&](const char* subject, Any handler) {
    pipit::async_request(*echo.client, subject, "any", 1h, std::move(handler));
  };
  const auto strand = asio::make_strand(echo.io);
  bool has_failed = false;
  const auto check = [&](const auto& executor) {
    asio::post(executor, [&, executor, then = echo.expect("any")] {
      has_failed = false;
      ask("no subject", asio::bind_executor(executor, [&, executor, then](const Reply& reply) {
            has_failed = !reply.ok();
            CHECK(executor.running_in_this_thread());
            ask("echo", asio::bind_executor(executor, then));
          }));
      CHECK_FALSE(has_failed);
    });
  };
  SUBCASE("of the io_context") { check(echo.io.get_executor()); }
  SUBCASE("a strand") { check(strand); }
  SUBCASE("of a type that Pipit does not know") {
    check(asio::require(echo.io.get_executor(), asio::execution::relationship.continuation));
  }
  ask("echo", echo.expect("any"));  // without an executor
  echo.io.run();
  CHECK(has_failed);
  CHECK(echo.open == 0);
}

TEST_CASE("destroying the io_context frees an any_completion_handler with an unknown executor") {
  auto io = std::make_unique<asio::io_context>();
  std::shared_ptr<pipit::Server> server = *pipit::serve(*io, without_ports());
  const std::weak_ptr<pipit::Server> weak = server;
  const auto client = *server->connect();
  auto quiet = *pipit::subscribe(*client, "quiet");
  pipit::async_next(
      quiet, asio::any_completion_handler<void(Reply)>(asio::bind_executor(
                 asio::require(io->get_executor(), asio::execution::relationship.continuation),
                 [own = std::move(server)](const Reply&) { FAIL("the handler was called"); })));
  io->poll();
  io.reset();
  CHECK(weak.expired());
}
#endif

asio::awaitable<void> read_burst(pipit::Server& server, pipit::Feed<pipit::Message> feed,
                                 int& left) {
  for (; left > 0; --left) {
    const Reply message = co_await pipit::async_next(feed, use_awaitable);
    if (!message.ok()) break;
  }
  server.stop();
}

TEST_CASE("a reader that awaits keeps up with a burst that is larger than its feed") {
  Echo echo;
  int left = 12'000;
  asio::co_spawn(
      echo.io,
      read_burst(*echo.server, *pipit::subscribe(*echo.client, "n", {}, {.messages = 4096}), left),
      rethrow);
  for (int n = 0; n < left; ++n) echo.client->publish("n", "").value();
  echo.io.run();
  CHECK(left == 0);
}

TEST_CASE("a message stays in its feed if the reader is cancelled before its handler runs") {
  Echo echo;
  auto feed = *pipit::subscribe(*echo.client, "n");
  for (const char* const payload : {"1", "2"}) echo.client->publish("n", payload).value();
  bool has_arrived = false;
  echo.client->flush(1h, [&](const auto&) { has_arrived = true; }).value();
  while (!has_arrived) echo.io.run_one();
  asio::cancellation_signal cancel;
  const auto on_end = [&](const Reply& got) {
    CHECK(got.error().cancelled);
    for (const char* const payload : {"1", "2"})
      pipit::async_next(feed, asio::bind_executor(echo.io, echo.expect(payload)));
  };
  pipit::async_next(
      feed, asio::bind_cancellation_slot(cancel.slot(), asio::bind_executor(echo.io, on_end)));
  cancel.emit(asio::cancellation_type::total);
  echo.io.run();
}

asio::awaitable<void> wait_for_ever(std::shared_ptr<pipit::Server> server, bool& waits) {
  const auto client = *server->connect();
  auto quiet = *pipit::subscribe(*client, "quiet");
  waits = true;
  (void)co_await pipit::async_next(quiet, use_awaitable);
  FAIL("the coroutine was resumed");
}

TEST_CASE("destroying the io_context frees its coroutines, the port and the store") {
  const pipit::test::TempDir folder;
  pipit::Options options;
  options.host = "127.0.0.1";
  options.port = -1;
  options.jetstream = {.enabled = PIPIT_JETSTREAM != 0, .store_dir = folder.path().string()};
  auto io = std::make_unique<asio::io_context>();
  std::shared_ptr<pipit::Server> server;
  bool is_kept = false;
  SUBCASE("a coroutine owns the server") { server = *pipit::serve(*io, options); }
  SUBCASE("the server outlives the io_context") {
    server = *pipit::serve(*io, options);
    is_kept = true;
  }
  SUBCASE("a coroutine owns a server with threads") {
    server = *pipit::Server::create(options);
    server->start().value();
  }
  const auto port = static_cast<uint16_t>(server->client_port());
  const std::weak_ptr<pipit::Server> weak = server;
  bool waits = false;
  asio::co_spawn(*io, wait_for_ever(server, waits), rethrow);
  if (!is_kept) server.reset();
  while (!waits) io->run_one();  // NOLINT(bugprone-infinite-loop): the coroutine sets it
  io.reset();
  CHECK(weak.use_count() == (is_kept ? 1 : 0));
  CHECK_FALSE(pipit::test::TcpClient::dial(port).has_value());
  CHECK(pipit::Server::create(options).ok());
}

asio::awaitable<void> connect_and_ask(pipit::Server& server, pipit::Errc& answer) {
  pipit::ConnectOptions options;
  options.timeout = 20s;
  const std::string url = "nats://127.0.0.1:" + std::to_string(server.client_port());
  const auto client = (co_await pipit::async_connect_to(url, options, use_awaitable)).value();
  answer = (co_await pipit::async_request(*client, "nobody", "", 1h, use_awaitable)).error().code;
  const auto drained = co_await pipit::async_drain(*client, 1h, use_awaitable);
  CHECK((drained.ok() && client->closed()));
  (void)co_await pipit::async_stop(server, use_awaitable);
}

TEST_CASE("a coroutine of Asio connects over a socket") {
  asio::io_context io;
  pipit::Options options;
  options.host = "127.0.0.1";
  options.port = -1;
  const auto server = *pipit::serve(io, options);
  pipit::Errc answer = pipit::Errc::ok;
  asio::co_spawn(io, connect_and_ask(*server, answer), rethrow);
  io.run();
  CHECK(answer == pipit::Errc::no_responders);
}

TEST_CASE("run() on another thread than serve() says so") {
  asio::io_context io;
  const auto server = pipit::serve(io, without_ports()).value();
  server->connections([](const auto&) {});
  std::thread([&] { CHECK_THROWS_AS(io.run(), std::logic_error); }).join();
}

}  // namespace
