// A server with ports for TCP and WebSocket, and the parts that another file chooses. It delivers one message.
#include <pipit/server.h>

#include <chrono>

pipit::PartList chosen_parts();

int main() {
  pipit::Options options;
  options.host = options.websocket.host = "127.0.0.1";
  options.port = options.websocket.port = -1;
  options.websocket.no_tls = true;
  auto server = pipit::Server::create_with(options, chosen_parts());
  if (!server || !server->start()) return 1;
  auto client = server->connect();
  if (!client) return 2;
  bool heard = false;
  const auto hello =
      client->subscribe("hello", "", [&](const pipit::MessageView&) { heard = true; });
  const bool sent =
      hello && client->publish("hello", "world") && client->flush(std::chrono::minutes(1));
  return sent && heard ? 0 : 3;
}
