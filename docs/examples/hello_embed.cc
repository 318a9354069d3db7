// A broker in this program and a client of it, without a socket between the two.
#include <pipit/client.h>
#include <pipit/server.h>

#include <cstdio>

using namespace std::chrono_literals;

int main() {
  pipit::Options options;
  options.dont_listen = true;  // or options.host = "127.0.0.1", for programs on this machine
  auto server = pipit::Server::create(options);
  if (!server || !server->start()) return 1;
  const auto print = [](const pipit::Error& error) {
    (void)std::fprintf(stderr, "%s\n", error.text.c_str());
  };
  auto client = server->connect({.on_error = print});
  if (!client) return 1;
  auto greetings = client->subscribe("hello.>", "", [](const pipit::MessageView& message) {
    std::printf("%.*s: %.*s\n", static_cast<int>(message.subject.size()), message.subject.data(),
                static_cast<int>(message.payload.size()), message.payload.data());
  });
  const bool sent = client->publish("hello.world", "from inside").ok();
  return greetings && sent && client->flush(5s) ? 0 : 1;
}
