// Acknowledgements of a client over a socket.
#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "pipit/jetstream.h"
#include "tests/server/connect_world.h"

namespace pipit::test {
namespace {

// A worker over a socket, a stream with 40 jobs, and a client that records the answers that reach the server.
struct BatchedAcksWorld {
  BatchedAcksWorld() {
    Options options = local_options();
    options.reactors = 1;
    options.jetstream.enabled = true;
    options.jetstream.store_dir = ":memory:";
    server = started(std::move(options));
    observer.take(server->connect());
    answers = observer.subscribe("$JS.ACK.>");
    JetStream js(*observer.client, kPatience);
    REQUIRE(js.create_stream({.name = "S"}).ok());
    for (const char* name : {"first", "second"})
      REQUIRE(js.create_consumer("S", {.name = name}).ok());
    for (int n = 1; n <= kJobs; ++n) REQUIRE(js.publish("S", std::to_string(n)).ok());
    worker.connect(loopback_url(server->client_port()));
  }
  ~BatchedAcksWorld() {
    release.set_value();
    worker->close();
  }

  void consume(const char* consumer, bool batch_acks,
               std::function<void(const JetStream&, const MessageView&)> on_job) {
    const JetStream js(*worker.client, kPatience);
    auto made =
        js.consume("S", consumer, {.batch_acks = batch_acks},
                   [js, call = std::move(on_job)](const MessageView& job) { call(js, job); });
    REQUIRE_MESSAGE(made.ok(), made.error().text);
    jobs = std::move(made).value();
  }
  // Blocks the calling callback until the test ends.
  void block() const { released.wait(); }
  void expect_acks(int count) {
    for (int n = 0; n < count; ++n) CHECK(observer.messages.next() == "+ACK");
  }

  static constexpr int kJobs = 40;
  std::promise<void> release;
  const std::shared_future<void> released = release.get_future().share();
  std::unique_ptr<Server> server;
  Observed observer, worker;
  Subscription answers, jobs;
};

}  // namespace

TEST_CASE("acknowledgements reach the server while a callback blocks") {
  for (const int count : {1, 2, 3, 200}) {
    ScriptedServer server;
    Observed worker;
    worker.connect(server);
    JetStream js(*worker.client);
    Subscription jobs;
    // Its destructor releases the callback, also after a failed check.
    std::promise<void> release;
    auto made = worker->subscribe(
        "jobs", [&js, released = release.get_future().share()](const MessageView& job) {
          CHECK(js.ack(job).ok());
          if (job.payload == "slow") released.wait();
        });
    REQUIRE(made.ok());
    jobs = std::move(made).value();
    server.until("SUB jobs 1\r\n");

    const auto reply = [](int n) { return "$JS.ACK.S.C.1." + std::to_string(n) + ".1.1.0"; };
    std::string burst;
    for (int n = 1; n <= count; ++n)
      burst += "MSG jobs 1 " + reply(n) + " 4\r\n" + (n < count ? "fast" : "slow") + "\r\n";
    server.say(burst);
    for (int n = 1; n <= count; ++n) CHECK(contains(server.until("+ACK\r\n"), reply(n)));
    server.hang_up();
  }
}

TEST_CASE("batch_acks: ack() leaves at the end of the slice, and not before") {
  BatchedAcksWorld world;
  world.consume("first", true, [&world](const JetStream& js, const MessageView& job) {
    CHECK(js.ack(job).ok());
    if (job.payload != "1") return;
    // A round trip on a later connection shows that the server has read what was written.
    const auto probe = [&world] {
      Observed later;
      later.connect(loopback_url(world.server->client_port()));
      CHECK(later->flush(kPatience).ok());
      CHECK(world.observer->flush(kPatience).ok());
    };
    std::thread(probe).join();
    CHECK(world.observer.messages.all().empty());
  });
  world.expect_acks(BatchedAcksWorld::kJobs);
}

TEST_CASE("batch_acks: another answer is written at once, after the earlier acknowledgements") {
  BatchedAcksWorld world;
  world.consume("first", true, [&world](const JetStream& js, const MessageView& job) {
    if (job.payload == "1") return void(js.ack(job));
    (void)js.in_progress(job);
    world.block();
  });
  world.expect_acks(1);
  CHECK(world.observer.messages.next() == "+WPI");
}

TEST_CASE("batch_acks: acknowledgements do not wait for a second slow callback") {
  BatchedAcksWorld world;
  world.consume("first", true, [&world](const JetStream& js, const MessageView& job) {
    if (job.payload == "7") world.block();
    (void)js.ack(job);
    if (job.payload == "6") std::this_thread::sleep_for(std::chrono::milliseconds(3));
  });
  world.expect_acks(6);
}

TEST_CASE("batch_acks: closing the client sends the batch") {
  BatchedAcksWorld world;
  world.consume("first", true, [&world](const JetStream& js, const MessageView& job) {
    CHECK(js.ack(job).ok());
    if (job.payload == "3") world.worker->close();
  });
  world.expect_acks(3);
}

TEST_CASE("batch_acks: other consumers of the client still write at once") {
  BatchedAcksWorld world;
  world.consume("first", true,
                [](const JetStream& js, const MessageView& job) { CHECK(js.ack(job).ok()); });
  world.expect_acks(BatchedAcksWorld::kJobs);
  world.consume("second", false, [&world](const JetStream& js, const MessageView& job) {
    (void)js.ack(job);
    world.block();
  });
  world.expect_acks(1);
}

TEST_CASE("batch_acks: an in-process client accepts the option") {
  BatchedAcksWorld world;
  world.worker.take(world.server->connect());
  world.consume("first", true,
                [](const JetStream& js, const MessageView& job) { CHECK(js.ack(job).ok()); });
  world.expect_acks(BatchedAcksWorld::kJobs);
}

}  // namespace pipit::test
