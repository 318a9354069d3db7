#include <pipit/server.h>

#include <cstdio>
#include <string>

int main() {
  auto server = pipit::Server::create({.dont_listen = true});
  if (!server || !server->start()) return 1;
  auto client = server->connect();
  if (!client) return 1;
  auto greetings = client->subscribe("hello.>", [](const pipit::MessageView& message) {
    std::puts((std::string(message.subject) + ": " + std::string(message.payload)).c_str());
  });
  if (!greetings || !client->publish("hello.world", "from inside")) return 1;
  return client->flush(std::chrono::seconds(5)) ? 0 : 1;
}
