// Serves the folder "live", and sends its page 100 readings a second.
#include <pipit/server.h>

#include <cstdio>
#include <string>
#include <thread>

using namespace std::chrono_literals;

int main() {
  const auto print = [](const pipit::Error& error) {
    (void)std::fprintf(stderr, "%s\n", error.text.c_str());
  };
  auto server = pipit::Server::create({
      .dont_listen = true,
      .websocket = {.host = "127.0.0.1",
                    .port = -1,
                    .no_tls = true,
                    .same_origin = true,
                    .http_api = true,
                    .files = "live"},
      .slow_consumer = {{"sensor.>", pipit::SlowConsumer::keep_newest}},
  });
  if (!server) print(server.error());
  if (!server || !server->start()) return 1;
  auto client = server->connect({.on_error = print});
  if (!client) return 1;
  std::printf("http://127.0.0.1:%d/\n", server->websocket_port());
  (void)std::fflush(stdout);
  for (long reading = 0; !client->closed(); ++reading) {
    if (auto sent = client->publish("sensor.reading", std::to_string(reading)); !sent)
      print(sent.error());
    std::this_thread::sleep_for(10ms);
  }
}
