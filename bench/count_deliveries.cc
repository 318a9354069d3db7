// Delivers messages between two in-process clients, for instructions.py. It uses one thread, so its counts are repeatable.
//
//   count_deliveries MESSAGES
#include <cstddef>
#include <string>

#include "bench/must.h"
#include "pipit/server.h"

int main(int argc, char** argv) {
  using bench::must;
  constexpr size_t kInBulk = 1000;
  bench::require(argc == 2, "pass the number of messages");
  const size_t count = std::stoul(argv[1]);
  pipit::Options options;
  options.dont_listen = true;
  options.reactors = 0;
  const auto server = must(pipit::Server::create(options));
  must(server->start());
  const auto publisher = must(server->connect()), subscriber = must(server->connect());
  size_t received = 0;
  const auto subscription =
      must(subscriber->subscribe("s.*", [&](const pipit::MessageView&) { ++received; }));
  const std::string payload(16, 'x');
  for (size_t sent = 1; sent <= count; ++sent) {
    must(publisher->publish("s.0", payload));
    if (sent % kInBulk != 0 && sent != count) continue;
    while (received < sent) must(server->poll());
  }
}
