// An embedded server on Windows. The variable PIPIT_CERTIFICATES names a folder with certificates for 127.0.0.1: one that
// is self-signed, and one that is issued, by way of another, by root.der. `elsewhere` is the same for another address.
#include <doctest/doctest.h>
#include <uv.h>
// After the types of Windows.
#include <wincrypt.h>

#include <atomic>
#include <future>
#include <span>
#include <string>

#include "pipit/client.h"
#include "tests/server/embedded.h"
#include "tests/support/temp_dir.h"
#include "transport/platform/address.h"
#include "transport/platform/file.h"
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
  CHECK(refusal_of(options).find("address already in use") != std::string::npos);

  options = local_options();
  options.listeners.emplace_back().unix_path = "pipit.sock";
  CHECK(refusal_of(options).find("not supported on Windows") != std::string::npos);

  const TempDir dir;
  options = local_options();
  options.jetstream.enabled = true;
  options.jetstream.store_dir = dir.path().string() + "\\gr\xfc\xdf";
  CHECK(refusal_of(options).find("UTF-8") != std::string::npos);
}

std::string certificate_file(const std::string& name) {
  return net::environment_variable("PIPIT_CERTIFICATES").value() + "\\" + name;
}

// A leaf node connects to a hub with the certificate `name`. Returns "joined", or what its log says about the certificate.
std::string join_by_tls(const std::string& name, const std::string& ca_file) {
  Options hub = local_options();
  hub.leafnodes.host = "127.0.0.1";
  hub.leafnodes.port = -1;
  hub.leafnodes.tls.certificates = {
      {certificate_file(name + ".pem"), certificate_file(name + ".key")}};
  const ThreadsHost central(hub);

  std::promise<std::string> outcome;
  std::atomic_flag is_known;
  const auto tell = [&](std::string_view text) {
    if (!is_known.test_and_set()) outcome.set_value(std::string(text));
  };
  Options edge = local_options();
  edge.leafnodes.remotes = {
      {.urls = {"tls://127.0.0.1:" + std::to_string(central.server->leafnode_port())}}};
  edge.leafnodes.remotes[0].tls.ca_file = ca_file;
  edge.on_event = [&](const ConnectionEvent& event) {
    if (event.transport == "leafnode" && event.kind == ConnectionEvent::Kind::connected)
      tell("joined");
  };
  edge.log = [&](LogLevel, std::string_view line) {
    if (const size_t at = line.find("certificate: "); at != line.npos) tell(line.substr(at));
  };
  std::future<std::string> result = outcome.get_future();
  const ThreadsHost leaf(edge);
  REQUIRE(result.wait_for(kPatience) == std::future_status::ready);
  return result.get();
}

TEST_CASE("a leaf node joins by TLS, with files whose names go beyond ASCII") {
  CHECK(join_by_tls("self-signed", certificate_file("self-signed.pem")) == "joined");
}

TEST_CASE("without ca_file, the system's authorities decide") {
  const std::string der = net::read_file(certificate_file("root.der"), 10'000).value();
  HCERTSTORE store = CertOpenSystemStoreW(0, L"ROOT");
  const CERT_CONTEXT* root = nullptr;
  REQUIRE(CertAddEncodedCertificateToStore(
      store, X509_ASN_ENCODING, reinterpret_cast<const BYTE*>(der.data()),
      static_cast<DWORD>(der.size()), CERT_STORE_ADD_ALWAYS, &root));
  CertControlStore(store, 0, CERT_STORE_CTRL_COMMIT, nullptr);
  CHECK(join_by_tls("issued", "") == "joined");
  CHECK(join_by_tls("elsewhere", "").starts_with("certificate: it is for another name"));
  CHECK(join_by_tls("self-signed", "").starts_with("certificate: its authority is not trusted"));
  CHECK(join_by_tls("issued", certificate_file("self-signed.pem"))
            .starts_with("certificate: its authority is not trusted"));
  CertDeleteCertificateFromStore(root);
  CertCloseStore(store, 0);
}

TEST_CASE("a server leaves the program's crash reports on") {
  const ThreadsHost host(local_options());
  CHECK((GetErrorMode() & SEM_NOGPFAULTERRORBOX) == 0);
}

}  // namespace windows_library_test
