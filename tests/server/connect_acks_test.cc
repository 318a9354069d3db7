// Acknowledgements of a client over a socket.
#include <future>
#include <string>

#include "pipit/jetstream.h"
#include "tests/server/connect_world.h"

namespace pipit::test {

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

}  // namespace pipit::test
