// An in-process client answers a request from a client on a socket.
#include <pipit/connect.h>
#include <pipit/server.h>

#include <chrono>
#include <cstdio>
#include <string>

int main() {
  constexpr std::chrono::seconds kPatience{20};
  pipit::Options options;
  options.host = "127.0.0.1";
  options.port = -1;
  const auto server = pipit::Server::create(options).value();
  if (!server->start()) return 1;
  const auto inside = server->connect().value();
  const auto clock = inside->subscribe(
      "time", [&](const pipit::MessageView& request) { (void)inside->respond(request, "noon"); });
  if (!clock || !inside->flush(kPatience)) return 1;
  const auto outside = pipit::connect("127.0.0.1:" + std::to_string(server->client_port())).value();
  const std::string answer(outside->request("time", "", kPatience).value()->payload);
  std::puts(answer.c_str());
  return answer == "noon" ? 0 : 1;
}
