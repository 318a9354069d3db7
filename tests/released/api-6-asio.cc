// Uses what <pipit/asio.h> of 0.2.0 declares beyond api-5-asio.cc: chosen parts and the ordered reader.
// It is kept as it is: each later release has to build it without a warning, and it has to end with
// the line "ok".
#include <pipit/asio.h>

#include <cstdio>

#ifdef PIPIT_BOOST_ASIO
namespace asio = boost::asio;
#endif
using namespace std::chrono_literals;

// After an error, value() prints it and aborts.
#define AWAIT(call, ...) (co_await pipit::call(__VA_ARGS__, asio::use_awaitable)).value()

static asio::awaitable<bool> work(pipit::JetStream js) {
  AWAIT(async_publish, js, "LOG", "one");
  pipit::Feed<pipit::Message> feed = AWAIT(async_read_ordered, js, "LOG");
  const pipit::Message first = AWAIT(async_next, feed, 10s);
  co_return first->payload == "one";
}

int main() {
  pipit::Options options;
  options.dont_listen = true;
  options.jetstream = {.enabled = true, .store_dir = ":memory:"};
  options.jetstream.streams = {R"({"name":"LOG"})"};
  asio::io_context io;
  const bool is_refused = pipit::serve(io, options, {}).error_code() == pipit::Errc::not_built;
  const std::shared_ptr<pipit::Server> server =
      *pipit::serve(io, options, {pipit::parts::jetstream()});
  const std::unique_ptr<pipit::Client> client = *server->connect();
  bool good = false;
  asio::co_spawn(io, work(pipit::JetStream(*client, 10s)), [&](std::exception_ptr, bool result) {
    good = result && is_refused;
    io.stop();
  });
  io.run_for(50s);
  std::puts(good ? "ok" : "api-6-asio.cc: failed");
  return good ? 0 : 1;
}
