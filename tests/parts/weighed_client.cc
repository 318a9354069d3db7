// A client over a socket, which delivers one message through the server whose URL is given.
#include <pipit/connect.h>

#include <chrono>
#include <future>

int main(int argc, char** argv) {
  std::promise<void> heard;
  auto client = pipit::connect(argc > 1 ? argv[1] : "");
  if (!client) return 1;
  const auto hello =
      client->subscribe("hello", "", [&](const pipit::MessageView&) { heard.set_value(); });
  if (!hello || !client->publish("hello", "world")) return 2;
  return heard.get_future().wait_for(std::chrono::minutes(1)) == std::future_status::ready ? 0 : 3;
}
