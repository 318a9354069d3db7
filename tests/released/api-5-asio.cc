// Uses what <pipit/asio.h> of 2026-12-29 declares beyond api-4-asio.cc, and cancels an operation.
// It is kept as it is: each later release has to build it without a warning, and it has to end with
// the line "ok".
#include <pipit/asio.h>

#include <cstdio>
#include <cstdlib>

#ifdef PIPIT_BOOST_ASIO
namespace asio = boost::asio;
#endif
using namespace std::chrono_literals;

// After an error, value() prints it and aborts.
#define AWAIT(call, ...) (co_await pipit::call(__VA_ARGS__, asio::use_awaitable)).value()

static asio::awaitable<bool> work(asio::io_context& io, std::string url) {
  const pipit::ConnectOptions options{.timeout = 10s};
  const std::unique_ptr<pipit::Client> client = AWAIT(async_connect_to, url, options);
  pipit::JetStream js(*client, 10s);
  const pipit::ObjectStoreConfig files{.store = "files"};
  AWAIT(async_create_or_update_store, js, files);
  const pipit::ConsumerConfig mail{.name = "mail"};
  AWAIT(async_create_consumer, js, "JOBS", mail);
  const pipit::Replayed none = AWAIT(async_replay, js, "DEAD", "JOBS", "mail");
  pipit::Feed<pipit::Message> feed = AWAIT(async_consume, js, "JOBS", "mail");

  asio::cancellation_signal signal;
  std::error_code ended;
  const auto note = [&](pipit::Result<pipit::Message> got) { ended = got.error_code(); };
  pipit::async_next(feed,
                    asio::bind_cancellation_slot(signal.slot(), asio::bind_executor(io, note)));
  signal.emit(asio::cancellation_type::total);
  AWAIT(async_publish, js, "JOBS", "one");
  const pipit::Message job = AWAIT(async_next, feed, 10s);
  feed.close();
  AWAIT(async_drain, *client, 10s);
  co_return none.replayed == 0 && ended == std::errc::operation_canceled && job->payload == "one" &&
      client->closed();
}

int main() {
  pipit::Options options{.host = "127.0.0.1", .port = -1};
  options.jetstream = {.enabled = true, .store_dir = ":memory:"};
  options.jetstream.streams = {R"({"name":"JOBS"})",
                               R"({"name":"DEAD","metadata":{"pipit.dead_letters_of":"JOBS"}})"};
  std::shared_ptr<pipit::Server> server;  // it may outlive its io_context
  bool good = false;
  {
    asio::io_context io;
    server = *pipit::serve(io, options);
    asio::co_spawn(io, work(io, "127.0.0.1:" + std::to_string(server->client_port())),
                   [&](std::exception_ptr, bool result) {
                     good = result;
                     io.stop();
                   });
    io.run_for(50s);
  }
  std::puts(good ? "ok" : "api-5-asio.cc: failed");
  return good ? 0 : 1;
}
