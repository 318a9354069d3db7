// An embedded server on Windows. The variable PIPIT_CERTIFICATES names a folder with cert.pem and key.pem for 127.0.0.1.
#include <doctest/doctest.h>
#include <uv.h>

#include <future>
#include <span>
#include <string>

#include "pipit/client.h"
#include "tests/server/embedded.h"
#include "tests/support/temp_dir.h"
#include "transport/platform/address.h"
#include "transport/platform/process.h"
#include "transport/platform/socket.h"

namespace windows_library_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::string_literals;

constexpr std::string_view kHello = "CONNECT {\"verbose\":false}\r\nSUB a 1\r\nPING\r\n";

TEST_CASE_TEMPLATE("in each run mode, NATS, WebSocket and MQTT clients are served", Host,
                   ThreadsHost, PollHost, UvHost) {
  Options options = local_options();
  options.websocket.port = options.mqtt.port = -1;
  options.websocket.no_tls = true;
  options.mqtt.host = "127.0.0.1";
  Host host(options);
  CHECK(host.server->fd() == -1);

  Talk nats(host.server->client_port());
  nats.say(kHello);
  REQUIRE(nats.hears(host, "PONG\r\n"));

  Talk browser(host.server->websocket_port());
  browser.say(
      "GET / HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: "
      "Upgrade\r\nSec-WebSocket-Version: 13\r\n"
      "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n");
  REQUIRE(browser.hears(host, "INFO {"));
  browser.say("\x82\x98\0\0\0\0CONNECT {}\r\nPUB a 1\r\nw\r\n"s);
  CHECK(nats.hears(host, "MSG a 1 1\r\nw\r\n"));

  Talk device(host.server->mqtt_port());
  device.say("\x10\x0d\0\4MQTT\4\2\0\0\0\1d\x30\4\0\1am"s);
  CHECK(nats.hears(host, "\r\nm\r\n"));
}

TEST_CASE("a client that reads late gets every byte") {
  ThreadsHost host(local_options());
  Talk reader(host.server->client_port());
  reader.say(kHello);
  REQUIRE(reader.hears(host, "PONG\r\n"));
  const auto client = host.server->connect();
  const auto payload = [](char letter) { return std::string(1'000'000, letter); };
  for (char letter = 'a'; letter <= 'p'; ++letter)
    REQUIRE(client.value()->publish("a", payload(letter)).ok());
  for (char letter = 'a'; letter <= 'p'; ++letter) {
    REQUIRE(reader.hears(host, "MSG a 1 1000000\r\n"));
    REQUIRE(reader.hears(host, letter + "\r\n"s));
  }
}

TEST_CASE("adopt() takes a connected SOCKET, and nothing else") {
  ThreadsHost host(local_options());
  const char* where = "";
  const int listener = net::listen_on({net::parse_ip("127.0.0.1"), 0}, where);
  Talk talk(net::local_port(listener));
  REQUIRE(net::wait_for_socket(listener, net::Ready::to_read, -1, 30'000) == 0);
  const SOCKET socket = accept(static_cast<SOCKET>(listener), nullptr, nullptr);
  CHECK(host.server->adopt(INVALID_SOCKET, {}, Handover::nats).error().code ==
        Errc::invalid_argument);
  CHECK(host.server->adopt(static_cast<SOCKET>(listener), {}, Handover::nats).error().code ==
        Errc::invalid_argument);
  REQUIRE(host.server->adopt(socket, std::as_bytes(std::span(kHello)), Handover::nats).ok());
  CHECK(talk.hears(host, "PONG\r\n"));
  net::close_socket(listener);
}

// The text of the error of a server that is refused; empty if it starts.
std::string refusal_of(const Options& options) {
  auto server = Server::create(options);
  if (!server) return server.error().text;
  const auto begun = server.value()->start();
  return begun ? "" : begun.error().text;
}

TEST_CASE(
    "a port that is in use, a Unix socket and a path that is not UTF-8 are refused, with the "
    "cause") {
  const ThreadsHost first(local_options());
  Options options = local_options();
  options.port = first.server->client_port();
  CHECK(refusal_of(options).ends_with("address already in use"));

  options = local_options();
  options.listeners.emplace_back().unix_path = "pipit.sock";
  CHECK(refusal_of(options).find("not supported on Windows") != std::string::npos);

  const TempDir dir;
  options = local_options();
  options.jetstream.enabled = true;
  options.jetstream.store_dir = dir.path().string() + "\\gr\xfc\xdf";
  CHECK(refusal_of(options).find("UTF-8") != std::string::npos);
}

TEST_CASE("a leaf node joins by TLS, with files whose names go beyond ASCII") {
  const std::string folder = net::environment_variable("PIPIT_CERTIFICATES").value();
  Options hub = local_options();
  hub.leafnodes.host = "127.0.0.1";
  hub.leafnodes.port = -1;
  hub.leafnodes.tls.certificates = {{folder + "\\cert.pem", folder + "\\key.pem"}};
  const ThreadsHost central(hub);

  std::promise<void> joined;
  Options edge = local_options();
  edge.leafnodes.remotes = {
      {.urls = {"tls://127.0.0.1:" + std::to_string(central.server->leafnode_port())}}};
  edge.leafnodes.remotes[0].tls.ca_file = folder + "\\cert.pem";
  edge.on_event = [&](const ConnectionEvent& event) {
    if (event.transport == "leafnode" && event.kind == ConnectionEvent::Kind::connected)
      joined.set_value();
  };
  const ThreadsHost leaf(edge);
  CHECK(joined.get_future().wait_for(kPatience) == std::future_status::ready);
}

}  // namespace windows_library_test
