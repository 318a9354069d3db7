// The CPU time that a client process takes for a message: Pipit's client over a socket, beside nats.c. Then the time of its
// calls that move many pieces, at a round trip of 50 ms.
//
//   bench_client [SCALE]     SCALE multiplies the messages of the first table; 1 takes about half a minute
//
// Both talk to one Pipit in a child process, and take turns. The figures are medians of the user and system time of all
// threads, with messages of 128 bytes. A goal that was missed is only reported.
#include <nats/nats.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <utility>

#include "bench/must.h"
#include "pipit/connect.h"
#include "pipit/jetstream.h"
#include "pipit/key_value.h"
#include "pipit/object_store.h"
#include "pipit/server.h"
#include "tests/support/delay_line.h"

namespace bench_client {
namespace {

constexpr int kRounds = 3, kBatch = 256, kPayloadBytes = 128;
constexpr std::chrono::milliseconds kPatience{30'000};
constexpr int kPublishes = 3'000'000, kRequests = 20'000, kStored = 300'000;

using bench::must;
using bench::require;
void must(natsStatus status) { require(status == NATS_OK, natsStatus_GetText(status)); }

// In the child: a server with a responder and a full stream. Writes its port to `socket`, and runs until that is closed.
void serve(int socket, int stored) {
  pipit::Options options;
  options.host = "127.0.0.1";
  options.port = -1;
  options.reactors = 1;
  options.jetstream.enabled = true;
  options.jetstream.store_dir = ":memory:";
  const auto server = must(pipit::Server::create(options));
  must(server->start());
  const auto client = must(server->connect());
  const auto echo = must(client->subscribe("echo", [&](const pipit::MessageView& request) {
    must(client->respond(request, request.payload));
  }));
  pipit::JetStream js(*client, kPatience);
  must(js.create_stream({.name = "S"}));
  const std::string payload(kPayloadBytes, 'x');
  for (int n = 1; n <= stored; ++n) {
    if (n % kBatch == 0 || n == stored)
      must(js.publish("S", payload));
    else
      must(client->publish("S", payload));
  }
  int port = server->client_port();
  require(::write(socket, &port, sizeof port) == sizeof port, "the parent is gone");
  (void)!::read(socket, &port, sizeof port);
}

class Clients {
 public:
  explicit Clients(const std::string& url) : pipit_(must(pipit::connect(url))) {
    must(natsConnection_ConnectTo(&nats_, url.c_str()));
    must(natsConnection_JetStream(&nats_js_, nats_, nullptr));
  }
  Clients(const Clients&) = delete;
  Clients& operator=(const Clients&) = delete;
  ~Clients() {
    jsCtx_Destroy(nats_js_);
    natsConnection_Destroy(nats_);
  }

  void publish_by_pipit(int count) {
    for (int n = 0; n < count; ++n) must(pipit_->publish("nobody", payload_));
    must(pipit_->flush(kPatience));
  }
  void publish_by_nats(int count) {
    for (int n = 0; n < count; ++n)
      must(natsConnection_Publish(nats_, "nobody", payload_.data(), kPayloadBytes));
    must(natsConnection_FlushTimeout(nats_, kPatience.count()));
  }

  void request_by_pipit(int count) {
    for (int n = 0; n < count; ++n) must(pipit_->request("echo", payload_, kPatience));
  }
  void request_by_nats(int count) {
    for (int n = 0; n < count; ++n) {
      natsMsg* reply = nullptr;
      must(natsConnection_Request(&reply, nats_, "echo", payload_.data(), kPayloadBytes,
                                  kPatience.count()));
      natsMsg_Destroy(reply);
    }
  }

  // Both pull from a new durable consumer, up to 256 messages ahead, and acknowledge each.
  template <bool kBatchAcks>
  void consume_by_pipit(int count) {
    const std::string name = new_consumer();
    std::promise<void> all;
    const auto consuming = must(
        js_.consume("S", name, {.batch_acks = kBatchAcks}, [&](const pipit::MessageView& message) {
          must(js_.ack(message));
          if (--count == 0) all.set_value();
        }));
    require(all.get_future().wait_for(kPatience) == std::future_status::ready,
            "messages are missing");
    must(pipit_->flush(kPatience));
  }
  void consume_by_nats(int count) {
    const std::string name = new_consumer();
    jsSubOptions bound;
    must(jsSubOptions_Init(&bound));
    bound.Stream = "S";
    bound.Consumer = name.c_str();
    natsSubscription* pulling = nullptr;
    must(js_PullSubscribe(&pulling, nats_js_, "S", name.c_str(), nullptr, &bound, nullptr));
    while (count > 0) {
      natsMsgList batch{};
      must(natsSubscription_Fetch(&batch, pulling, std::min(count, kBatch), kPatience.count(),
                                  nullptr));
      for (int n = 0; n < batch.Count; ++n) must(natsMsg_Ack(batch.Msgs[n], nullptr));
      count -= batch.Count;
      natsMsgList_Destroy(&batch);
    }
    must(natsConnection_FlushTimeout(nats_, kPatience.count()));
    natsSubscription_Destroy(pulling);
  }

 private:
  std::string new_consumer() {
    return must(js_.create_consumer("S", {.name = "c" + std::to_string(++consumers_)})).name;
  }

  const std::string payload_ = std::string(kPayloadBytes, 'x');
  const std::unique_ptr<pipit::Client> pipit_;
  pipit::JetStream js_{*pipit_, kPatience};
  natsConnection* nats_ = nullptr;
  jsCtx* nats_js_ = nullptr;
  int consumers_ = 0;
};

using Work = void (Clients::*)(int);

void compare(Clients& clients, const char* name, int count, std::array<Work, 2> works) {
  std::array<std::array<double, kRounds>, 2> cpu_us{};
  for (size_t round = 0; round < kRounds; ++round)
    for (size_t side = 0; side < works.size(); ++side) {
      const std::clock_t before = std::clock();
      (clients.*works[side])(count);
      cpu_us[side][round] =
          static_cast<double>(std::clock() - before) * 1e6 / CLOCKS_PER_SEC / count;
    }
  for (auto& figures : cpu_us) std::ranges::sort(figures);
  const double own = cpu_us[0][kRounds / 2], other = cpu_us[1][kRounds / 2];
  std::printf("| %s | %.3g | %.3g | %.2f: %s |\n", name, own, other, own / other,
              own <= other ? "reached" : "**missed**");
}

constexpr std::chrono::milliseconds kRoundTrip{50};
constexpr int kKeys = 5000, kObjectBytes = 20 << 20;

void time_call(const std::string& name, const std::function<void()>& call) {
  std::array<std::chrono::duration<double>, kRounds> times{};
  for (auto& time : times) {
    const auto before = std::chrono::steady_clock::now();
    call();
    time = std::chrono::steady_clock::now() - before;
  }
  std::ranges::sort(times);
  const auto median = times[kRounds / 2];
  std::printf("| %s | %.3f | %.1f |\n", name.c_str(), median.count(), median / kRoundTrip);
}

void measure_distance(int port, int keys, int object_bytes) {
  const pipit::test::DelayLine line(port, kRoundTrip / 2);
  const auto client = must(pipit::connect(line.url()));
  pipit::JetStream js(*client, kPatience);
  auto bucket = must(pipit::KeyValue::create_bucket(js, {.bucket = "B", .history = 5}));
  auto store = must(pipit::ObjectStore::create_store(js, {.store = "O"}));
  for (int key = 1; key < keys; ++key) must(client->publish("$KV.B." + std::to_string(key), "on"));
  must(bucket.put("last", "on"));
  const std::string many = std::to_string(keys), data(static_cast<size_t>(object_bytes), 'x');
  const std::string large = std::to_string(object_bytes >> 10) + " KiB";
  int names = 0;
  for (int n = 0; n < 2 * kRounds; ++n)
    must(js.create_consumer("KV_B", {.name = std::to_string(n)}));
  const auto await = [](std::promise<void>& done) {
    require(done.get_future().wait_for(kPatience) == std::future_status::ready,
            "messages are missing");
  };

  std::printf("\n| at a round trip of 50 ms | s | in round trips |\n|---|---:|---:|\n");
  time_call("watch " + many + " values", [&] {
    std::promise<void> current;
    const auto watch = must(bucket.watch({.on_current = [&] { current.set_value(); }},
                                         [](const pipit::KeyValueEntry&) {}));
    await(current);
  });
  time_call("list " + many + " keys",
            [&] { require(std::cmp_equal(must(bucket.keys()).size(), keys), "keys are missing"); });
  time_call("consume " + many + " messages, 500 ahead", [&] {
    std::promise<void> all;
    int left = keys;
    const auto consuming = must(js.consume("KV_B", std::to_string(names++), {.max_messages = 500},
                                           [&](const pipit::MessageView& message) {
                                             must(js.ack(message));
                                             if (--left == 0) all.set_value();
                                           }));
    await(all);
  });
  time_call("fetch " + many + " messages, 500 at a time", [&] {
    const std::string name = std::to_string(names++);
    for (int left = keys; left > 0;)
      for (const pipit::Message& message : must(js.fetch("KV_B", name, 500, kPatience))) {
        must(js.ack(*message));
        --left;
      }
  });
  time_call("put " + large, [&] { must(store.put(std::to_string(++names), data)); });
  time_call("get " + large, [&] { must(store.get(std::to_string(names))); });
}

}  // namespace
}  // namespace bench_client

int main(int argc, char** argv) {
  using namespace bench_client;
  const double scale = argc > 1 ? std::strtod(argv[1], nullptr) : 1;
  require(argc <= 2 && scale >= 0.001 && scale <= 10,
          "usage: bench_client [SCALE], from 0.001 to 10");
  const auto scaled = [scale](int count) { return static_cast<int>(count * scale); };
  std::array<int, 2> sockets{};
  require(::socketpair(AF_UNIX, SOCK_STREAM, 0, sockets.data()) == 0, "no pair of sockets");
  const pid_t child = ::fork();
  require(child >= 0, "no process for the server");
  ::close(sockets[child == 0 ? 0 : 1]);
  if (child == 0) {
    serve(sockets[1], scaled(kStored));
    return 0;
  }
  int port = 0;
  require(::read(sockets[0], &port, sizeof port) == sizeof port, "the server has not started");
  {
    Clients clients("nats://127.0.0.1:" + std::to_string(port));
    std::printf(
        "| client's CPU time for a message, µs | Pipit | nats.c %s | at most 1 × nats.c |\n"
        "|---|---:|---:|---:|\n",
        nats_GetVersion());
    compare(clients, "publish", scaled(kPublishes),
            {&Clients::publish_by_pipit, &Clients::publish_by_nats});
    compare(clients, "request, one at a time", scaled(kRequests),
            {&Clients::request_by_pipit, &Clients::request_by_nats});
    compare(clients, "consume and acknowledge", scaled(kStored),
            {&Clients::consume_by_pipit<false>, &Clients::consume_by_nats});
    compare(clients, "consume and acknowledge, with batch_acks", scaled(kStored),
            {&Clients::consume_by_pipit<true>, &Clients::consume_by_nats});
  }
  measure_distance(port, kKeys, kObjectBytes);
  ::close(sockets[0]);
  int status = 0;
  return ::waitpid(child, &status, 0) == child && status == 0 ? 0 : 1;
}
