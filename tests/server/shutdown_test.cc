// Proves that a stopping server answers the requests that it has accepted, and ignores later ones.
//
// The program replaces fdatasync(), so that a test can hold a commit also under a sanitizer. The status that ends a waiting pull
// or a backup shows that the server has begun to refuse requests.
#include <doctest/doctest.h>
#include <unistd.h>

#include <atomic>
#include <future>
#include <memory>
#include <string>
#include <string_view>
#include <thread>

#include "pipit/jetstream.h"
#include "pipit_config.h"
#include "tests/server/shutdown_world.h"

// Neither reaches the disk, whose delays would count against the time limit of the stop.
extern "C" int fdatasync(int) {
  shutdown_test::HeldDisk::pass();
  return 0;
}
extern "C" int fsync(int) { return 0; }

namespace shutdown_test {

constexpr std::string_view kPullEnded = "409 Server Shutdown";

TEST_CASE_TEMPLATE("a stop acknowledges what it stores, and ignores later requests", Host,
                   ThreeReactors, UvHost, PollHost) {
  const TempDir folder;
  {
    Host host(options_with_store(folder));
    const auto program = host.server->connect().value();
    const auto stop =
        program->subscribe("stop", "", [&](const MessageView&) { host.server->stop(); });
    REQUIRE(stop.ok());
    Caller client(host), late(host);
    late.say("UNSUB 1\r\n");
    late.flush();
    client.create_queue("IDLE");
    client.create_stream("S");
    client.create_stream("AUDIT", R"(,"no_ack":true)");
    client.create_queue("JOBS");
    client.ask("JOBS", "job");
    client.ask("JOBS", "another job");
    client.expect("\"seq\":2");
    client.api("CONSUMER.MSG.NEXT.JOBS.C", "1");
    client.expect("job\r\n");

    const HeldDisk disk;
    for (int i = 0; i < 20; ++i) client.ask("S");
    client.wait_in_pull();
    client.say("PUB stop 0\r\n\r\n");
    client.expect(kPullEnded);
    // From here on `late` sees each reply, including a status of 503.
    late.say("SUB r 2\r\n");
    late.ask("S");
    late.api("STREAM.DELETE.S");
    late.api("DIRECT.GET.JOBS", R"({"seq":1})");
    late.api("CONSUMER.MSG.NEXT.JOBS.C", "1");
    // Nobody would notice the loss of these messages, so they take effect.
    late.ask("AUDIT");
    late.say("PUB AUDIT 0\r\n\r\nPUB $JS.ACK.JOBS.C.1.1.1.0.1 0\r\n\r\n");
    late.say("PUB JOBS 0\r\n\r\nPUB r 4\r\nread\r\n");
    client.expect("read\r\n");
    HeldDisk::release();
    const std::string replies = late.rest();
    CHECK(count_of(replies, "\"seq\":") == 20);
    CHECK(count_of(replies, "409 Server Shutdown\r\nNats-Pending-Messages: 1\r\n") == 1);
    CHECK_MESSAGE(count_of(replies, "MSG ") == 22, replies);
  }
  expect_after_restart(folder, "STREAM.INFO.S", "\"messages\":20,");
  expect_after_restart(folder, "STREAM.INFO.AUDIT", "\"messages\":2,");
  expect_after_restart(
      folder, "CONSUMER.INFO.JOBS.C",
      R"("num_ack_pending":0,"num_redelivered":0,"num_waiting":0,"num_pending":2)");
}

TEST_CASE_TEMPLATE("a stop completes the queued publishes of an in-process client", Host,
                   ThreeReactors, PollHost) {
  constexpr int kCount = 3000;  // more callbacks than one turn runs
  const TempDir folder;
  std::atomic<int> acknowledged{0};
  Host host(options_with_store(folder));
  Caller client(host);
  client.create_queue("IDLE");
  client.create_stream("S");
  client.wait_in_pull();
  const auto program = host.server->connect().value();
  JetStream js(*program, kPatience);
  const HeldDisk disk;
  const auto count = [&](const Result<PubAck>& ack) { acknowledged += ack.ok() ? 1 : 0; };
  for (int i = 0; i < kCount; ++i) REQUIRE(js.publish("S", "x", {}, count).ok());
  host.server->stop([] {});
  client.expect(kPullEnded);
  HeldDisk::release();
  host.server->stop();
  CHECK(acknowledged == kCount);
}

TEST_CASE("a stop finishes the requests from a link, and ends a backup with an error") {
  const TempDir folder;
  bool hub_stops = false;
  SUBCASE("the hub stops") { hub_stops = true; }
  SUBCASE("the leaf node stops") {}
  Options of_hub = hub_stops ? options_with_store(folder) : local_options();
  of_hub.leafnodes.host = "127.0.0.1";
  of_hub.leafnodes.port = -1;
  ThreeReactors hub(of_hub);
  Options of_leaf = hub_stops ? local_options() : options_with_store(folder);
  of_leaf.leafnodes.remotes = {
      {.urls = {"nats://127.0.0.1:" + std::to_string(hub.server->leafnode_port())}}};
  ThreeReactors leaf(of_leaf);
  ThreeReactors &stopping = hub_stops ? hub : leaf, &other = hub_stops ? leaf : hub;
  const auto probe = other.server->connect().value();
  const auto await_responder = [&](const char* subject, const std::string& body) {
    const Deadline deadline(kPatience);
    while (!probe->request(subject, body, std::chrono::seconds(1)).ok()) {
      REQUIRE_FALSE(deadline.passed());
      ThreeReactors::run_a_little(deadline);
    }
  };
  await_responder("$JS.d.API.INFO", {});
  Caller client(other);
  client.create_queue("IDLE");
  client.create_stream("S");
  std::string several_chunks;
  for (int i = 0; i < 10'000; ++i) several_chunks += std::to_string(i);
  await_responder("S", several_chunks);
  client.wait_in_pull();
  client.api("STREAM.SNAPSHOT.S",
             R"({"deliver_subject":"r","chunk_size":1024,"window_size":1024})");
  client.expect("$JS.SNAPSHOT.ACK.S.");

  const HeldDisk disk;
  client.ask("S");
  client.ask_for_consumer("S");
  client.api("CONSUMER.INFO.S.C");
  client.api("CONSUMER.LIST.S");
  client.api("DIRECT.GET.IDLE", R"({"seq":1})");  // its reply overtakes the others
  client.expect("NATS/1.0 404");
  stopping.server->stop([] {});
  client.expect("500 the server is shutting down");
  Caller publisher(other);
  publisher.flush();
  HeldDisk::release();
  publisher.expect(R"({"stream":"S",)");
  for (const char* const type : {"create_response", "info_response", "list_response"}) {
    client.expect(type);
    client.expect(R"("stream_name":"S","name":"C")");
  }
  client.expect(kPullEnded);
}

TEST_CASE("a stop closes its connections although the disk hangs, and acknowledges nothing") {
  const TempDir folder;
  ThreeReactors host(options_with_store(folder));
  Caller client(host);
  client.create_stream("S");
  const HeldDisk disk;
  client.ask("S");
  client.flush();
  host.server->stop([] {});
  // The connection's first PING is due at about the time when the stop gives up.
  const std::string rest = client.rest();
  CHECK_MESSAGE((rest.empty() || rest == "PING\r\n"), rest);
}

TEST_CASE("a server on the host's loop can be destroyed in each turn of its stop") {
  bool has_stopped_in_time = false;
  for (int turns = 0; !has_stopped_in_time; ++turns) {
    const TempDir folder;
    bool has_stopped = false;
    {
      UvHost host(options_with_store(folder));
      Caller client(host);
      client.create_stream("S");
      const HeldDisk disk;
      client.ask("S");
      client.flush();
      host.server->stop([&] { has_stopped = true; });
      for (int turn = 0; turn < turns && !has_stopped; ++turn) {
        if (turn == 7) HeldDisk::release();
        host.run_a_little(Deadline(std::chrono::milliseconds(10)));
      }
      has_stopped_in_time = has_stopped;
    }
    CHECK(has_stopped);
    expect_after_restart(folder, "STREAM.INFO.S", "\"messages\":1,");
  }
}

#if PIPIT_MQTT
TEST_CASE(
    "a stop sends the PUBACK of what it stores, ignores a later PUBLISH, and stores the will") {
  const TempDir folder;
  {
    Options options = options_with_store(folder);
    options.server_name = "server";
    options.mqtt.host = "127.0.0.1";
    options.mqtt.port = -1;
    ThreeReactors host(options);
    Caller client(host);
    client.create_queue("IDLE");
    client.create_stream("S");
    client.say("SUB read 2\r\n");
    client.wait_in_pull();
    Talk device(host.server->mqtt_port());
    device.say("\x10\x13\0\4MQTT\4\6\0\0\0\1d\0\1S\0\1w"s);  // CONNECT with a will on the topic S
    REQUIRE(device.hears(host, "\x20\2\0\0"s));
    const auto publish = [&](char packet_id) {
      device.say("\x33\6\0\1S\0"s + packet_id + 'x');  // retained, with QoS 1
      device.say("\x30\6\0\4read"s);
      ping(host, device);
    };
    const HeldDisk disk;
    publish(1);
    client.expect("MSG read");
    host.server->stop([] {});
    client.expect(kPullEnded);
    publish(2);
    HeldDisk::release();
    REQUIRE(device.sees_the_end(host));
    CHECK(device.heard() == "\x40\2\0\1"s);
    CHECK(client.rest().find("MSG read") == std::string::npos);  // it would overtake the second
  }
  expect_after_restart(folder, "STREAM.INFO.S", "\"messages\":2,");
}

TEST_CASE("a stop sends the PUBCOMP of what it stores, and ignores a later PUBREL") {
  const TempDir folder;
  {
    Options options = options_with_store(folder);
    options.server_name = "server";
    options.mqtt.host = "127.0.0.1";
    options.mqtt.port = -1;
    ThreeReactors host(options);
    Caller client(host);
    client.create_queue("IDLE");
    client.create_stream("S");
    client.say("SUB read 2\r\nSUB S 3\r\n");
    client.wait_in_pull();
    Talk device(host.server->mqtt_port());
    device.say("\x10\x0d\0\4MQTT\4\2\0\0\0\1d"s);  // CONNECT with a clean session
    REQUIRE(device.hears(host, "\x20\2\0\0"s));
    for (const char packet_id : {'\1', '\2'}) {
      device.say("\x35\6\0\1S\0"s + packet_id + 'x');  // retained, with QoS 2
      REQUIRE(device.hears(host, "\x50\2\0"s + packet_id));
    }
    const HeldDisk disk;
    device.say("\x62\2\0\1"s);  // PUBREL
    client.expect("MSG S 3");
    host.server->stop([] {});
    client.expect(kPullEnded);
    // Outside a stop, either of these packets would publish the second message.
    device.say("\x62\2\0\2"s);
    device.say("\x30\6\0\4read"s);
    ping(host, device);
    HeldDisk::release();
    REQUIRE(device.sees_the_end(host));
    CHECK(device.heard() == "\x70\2\0\1"s);
    CHECK(client.rest().find("MSG read") == std::string::npos);  // it would overtake the second
  }
  expect_after_restart(folder, "STREAM.INFO.S", "\"messages\":1,");
}
#endif

}  // namespace shutdown_test
