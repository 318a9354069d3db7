// Answers the requests of pages with a value from a bucket of another server, whose URL is given. Its own library has no part.
#include <pipit/connect.h>
#include <pipit/key_value.h>
#include <pipit/server.h>

#include <chrono>
#include <cstdio>
#include <string>

int main(int argc, char** argv) {
  auto other = pipit::connect(argc > 1 ? argv[1] : "");
  if (!other) return 1;
  pipit::JetStream js(**other);
  pipit::BucketConfig config;
  config.bucket = "lamps";
  auto lamps = pipit::KeyValue::create_bucket(js, config);
  if (!lamps || !lamps->put("hall", "on")) return 2;
  const std::string hall = lamps->get("hall").value().value;

  pipit::Options options;
  options.host = options.websocket.host = "127.0.0.1";
  options.port = options.websocket.port = -1;
  options.websocket.no_tls = true;
  options.websocket.allowed_origins = {"https://example.org"};
  std::fprintf(stderr, "refused: %s\n",
               pipit::Server::create_with(options, {pipit::parts::leaf()}).error().text.c_str());
  auto server = pipit::Server::create(options);
  if (!server || !server->start()) return 3;
  auto client = server->connect().value();
  const auto answers = client->subscribe("hall", "", [&](const pipit::MessageView& request) {
    (void)client->publish(request.reply, hall);
  });
  if (!answers || !client->flush(std::chrono::minutes(1))) return 4;
  std::fprintf(stderr, "pages: %d\n", server->websocket_port());
  return std::getchar() == EOF ? 0 : 5;
}
