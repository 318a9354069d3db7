// Proves that a stop reports each client's `disconnected` once, while an in-process client can still store it.
#include <atomic>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "pipit/jetstream.h"
#include "tests/embed/host.h"
#include "tests/embed/traffic.h"
#include "tests/support/temp_dir.h"

namespace last_events_test {

using namespace pipit;
using namespace pipit::test;

// A program that writes each `disconnected` to a stream, with and without an acknowledgement.
void record_last_events(Mode mode, bool by_lame_duck) {
  constexpr size_t kConnections = 7;
  const TempDir folder;
  Options options = host_options(folder.path().string());
  options.jetstream.streams = {R"({"name":"AUDIT","subjects":["left"]})"};
  {
    std::unique_ptr<Client> audit;
    std::atomic<size_t> connected = 0, disconnected = 0, refused = 0;
    Options audited = options;
    audited.on_event = [&](const ConnectionEvent& event) {
      if (event.kind == ConnectionEvent::Kind::connected) ++connected;
      if (event.kind != ConnectionEvent::Kind::disconnected) return;
      ++disconnected;
      if (!audit->publish("left", event.reason)) ++refused;
      if (!audit->request("left", event.reason, kHostPatience, [](const auto&) {})) ++refused;
    };
    Host host(mode, audited);
    audit = host.client();
    const auto other = host.client();
    std::vector<TcpClient> sockets;
    sockets.push_back(dialed(host.server->client_port(), ""));  // it never logs in
    while (sockets.size() < kConnections - 2) sockets.push_back(dialed(host.server->client_port()));
    CHECK(host.until([&] { return connected == kConnections; }));
    if (by_lame_duck) {
      host.server->lame_duck([] {});
      CHECK(host.until([&] { return audit->closed() && other->closed(); }));
    }
    host.stop();
    CHECK(disconnected == kConnections);
    CHECK(refused == 0);
  }
  Host host(Mode::one_reactor, options);
  const auto client = host.client();
  CHECK(must(JetStream(*client, kHostPatience).stream("AUDIT")).messages == 2 * kConnections);
}

TEST_CASE("an audit stream gets the disconnects of a stop") {
  for (const Mode mode : {Mode::one_reactor, Mode::two_reactors, Mode::poll, Mode::libuv})
    record_last_events(mode, false);
}

TEST_CASE("an audit stream gets the disconnects of lame duck mode") {
  record_last_events(Mode::two_reactors, true);
}

}  // namespace last_events_test
