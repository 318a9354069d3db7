// Proves that no timer lies between a publish and its write: the poll() that reads a message also writes it.
#include <doctest/doctest.h>

#include <string>

#include "tests/server/embedded.h"

namespace no_delay_test {

using namespace pipit;
using namespace pipit::test;

namespace {

// A host that never runs its server, so a message that the server holds back never arrives.
struct IdleHost {
  void run_a_little(Deadline) {}
};

// Sends many messages in quick succession, because a server might start to gather them only at a high rate.
void check_each_message_leaves_at_once(PollHost& host, int subscriber_port) {
  Talk publisher(host.server->client_port());
  Talk subscriber(subscriber_port);
  int read = 0;
  auto client = host.server->connect();
  REQUIRE(client.ok());
  auto counter = client.value()->subscribe("a", "", [&](const MessageView&) { ++read; });
  REQUIRE(counter.ok());

  // A greeting follows the subscription on its way, also over a link. It is lost until the link is up.
  publisher.say("CONNECT {\"verbose\":false}\r\n");
  bool is_subscribed = false;
  auto greeter =
      client.value()->subscribe("hello", "", [&](const MessageView&) { is_subscribed = true; });
  REQUIRE(greeter.ok());
  subscriber.say("CONNECT {\"verbose\":false}\r\nSUB a 1\r\n");
  const Deadline deadline(kPatience);
  while (!is_subscribed && !deadline.passed()) {
    subscriber.say("PUB hello 0\r\n\r\n");
    host.run_a_little(Deadline(std::chrono::milliseconds(10)));
  }
  REQUIRE(is_subscribed);

  IdleHost idle;
  for (int sent = 1; sent <= 300; ++sent) {
    publisher.say("PUB a 1\r\nx\r\n");
    const Deadline patience(kPatience);
    while (read < sent && !patience.passed()) host.run_a_little(patience);
    REQUIRE(subscriber.hears(idle, "MSG a 1 1\r\nx\r\n"));
  }
}

}  // namespace

TEST_CASE("the poll that reads a message writes it to a client") {
  PollHost host(local_options());
  check_each_message_leaves_at_once(host, host.server->client_port());
}

TEST_CASE("the poll that reads a message writes it to a leaf link") {
  Options hub = local_options();
  hub.leafnodes.host = "127.0.0.1";
  hub.leafnodes.port = -1;
  PollHost host(hub);
  Options edge = local_options();
  edge.leafnodes.remotes = {
      {.urls = {"nats://127.0.0.1:" + std::to_string(host.server->leafnode_port())}}};
  const ThreadsHost near(edge);
  check_each_message_leaves_at_once(host, near.server->client_port());
}

}  // namespace no_delay_test
