// A program on Asio with a broker on its own thread. One port serves a folder of pages and their
// WebSockets. The service "notes" keeps each request to notes.save.<title> in a bucket, and FILE
// is stored as the object "welcome". Ctrl-C ends the program when all requests are answered.
//
//     notes PORT PAGES STORE FILE        0: any free port; try docs/examples as PAGES
#include <pipit/asio.h>
#include <pipit/service.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <utility>

using asio::use_awaitable;

namespace {

template <class T>
T or_throw(pipit::Result<T>&& result) {
  if (!result) throw std::runtime_error(result.error().where + (": " + result.error().text));
  if constexpr (!std::is_void_v<T>) return std::move(result).value();
}

asio::awaitable<void> save(pipit::KeyValue notes, pipit::ServiceRequest request) {
  const auto title = request->subject.substr(request->subject.rfind('.') + 1);
  const auto revision = co_await pipit::async_put(notes, title, request->payload, use_awaitable);
  const bool bad_title = !revision && revision.error().code == pipit::Errc::invalid_argument;
  (void)(revision ? request.respond(std::to_string(*revision))
                  : request.respond_error(bad_title ? 400 : 500, revision.error().text));
}

asio::awaitable<void> run(asio::io_context& io, pipit::Options options, std::string file) {
  asio::signal_set signals(io, SIGINT, SIGTERM);
  const auto server = or_throw(pipit::serve(io, std::move(options)));
  const auto print = [](const pipit::Error& error) {
    (void)std::fprintf(stderr, "%s\n", error.text.c_str());
  };
  const auto client = or_throw(server->connect({.on_error = print}));
  pipit::JetStream js(*client);

  // These are variables because g++ 12 corrupts a braced temporary inside a co_await expression.
  const pipit::BucketConfig bucket{.bucket = "notes"};
  const auto notes = or_throw(co_await pipit::async_create_bucket(js, bucket, use_awaitable));
  const pipit::ObjectStoreConfig store{.store = "files"};
  auto files = or_throw(co_await pipit::async_create_store(js, store, use_awaitable));
  or_throw(co_await pipit::async_put_file(files, "welcome", file, use_awaitable));

  auto service = or_throw(pipit::Service::create(*client, {.name = "notes", .version = "1.0.0"}));
  or_throw(service.add_endpoint(
      {.name = "save", .subject = "notes.save.*"}, [&](pipit::ServiceRequest request) {
        asio::co_spawn(io, save(notes, std::move(request)), asio::detached);
      }));
  std::printf("http://127.0.0.1:%d/hello.html\n", server->websocket_port());
  std::fflush(stdout);

  co_await signals.async_wait(use_awaitable);
  or_throw(co_await pipit::async_drain(service, std::chrono::seconds(10), use_awaitable));
  or_throw(co_await pipit::async_stop(*server, use_awaitable));
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc != 5) throw std::runtime_error("usage: notes PORT PAGES STORE FILE");
  pipit::Options options;
  options.host = options.websocket.host = "127.0.0.1";
  options.port = -1;
  options.websocket.port = std::atoi(argv[1]) == 0 ? -1 : std::atoi(argv[1]);
  options.websocket.no_tls = options.websocket.same_origin = true;
  options.websocket.files = argv[2];
  options.jetstream = {.enabled = true, .store_dir = argv[3]};
  asio::io_context io;
  asio::co_spawn(io, run(io, options, argv[4]), [](const std::exception_ptr& error) {
    if (error) std::rethrow_exception(error);
  });
  io.run();
} catch (const std::exception& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 1;
}
