// The time of a message from one thread of a program to another: Pipit's clients in the process, beside ZeroMQ's inproc sockets.
//
//   bench_threads [SCALE]     SCALE multiplies the messages; 1 takes about half a minute
//
// The main thread sends as fast as it can, or waits for each reply. No message may be dropped. The three take turns, and each
// figure is the median of the wall time for one sent message. A goal that was missed is only reported.
#include <zmq.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <string>
#include <thread>
#include <vector>

#include "bench/must.h"
#include "pipit/client.h"
#include "pipit/server.h"

namespace bench_threads {
namespace {

using bench::must;
using bench::require;

constexpr size_t kRounds = 5;
constexpr std::chrono::milliseconds kPatience{30'000};

struct Load {
  const char* name;
  size_t payload_bytes;
  int messages;
  int subscribers = 1;
  bool is_request = false;
  double goal = 0.7;  // of ZeroMQ's time
};

double ns_for_each(const Load& load, const std::function<void()>& send_all) {
  const auto began = std::chrono::steady_clock::now();
  send_all();
  const std::chrono::duration<double, std::nano> taken = std::chrono::steady_clock::now() - began;
  return taken.count() / load.messages;
}

// With two reactors, each client has its own.
double by_pipit(const Load& load, uint32_t reactors) {
  pipit::Options options;
  options.dont_listen = true;
  options.reactors = reactors;
  const auto server = must(pipit::Server::create(options));
  must(server->start());
  const auto source = must(server->connect());
  const auto sink = must(server->connect());
  int64_t missing = int64_t{load.messages} * load.subscribers;
  const auto receive = [&](const pipit::MessageView& message) {
    --missing;
    if (load.is_request) must(sink->respond(message, message.payload));
  };
  std::vector<pipit::Subscription> subscriptions(load.subscribers);
  for (auto& each : subscriptions) each = must(sink->subscribe("bench.x", "", receive));
  must(sink->flush(kPatience));

  const std::string payload(load.payload_bytes, 'x');
  const double ns = ns_for_each(load, [&] {
    for (int left = load.messages; left > 0; --left) {
      if (load.is_request)
        (void)must(source->request("bench.x", payload, kPatience));
      else
        must(source->publish("bench.x", payload));
    }
    must(source->flush(kPatience));
    must(sink->flush(kPatience));
  });
  require(missing == 0, "Pipit has lost messages");
  return ns;
}

void succeeds(int status) { require(status >= 0, status < 0 ? zmq_strerror(zmq_errno()) : ""); }

// Receives without a copy, as Pipit's callbacks do.
void run_zeromq_sink(void* context, const Load& load) {
  std::vector<void*> sockets(load.subscribers);
  for (void*& socket : sockets) {
    socket = zmq_socket(context, load.is_request ? ZMQ_REP : ZMQ_SUB);
    succeeds(zmq_connect(socket, "inproc://bench"));
    if (!load.is_request) succeeds(zmq_setsockopt(socket, ZMQ_SUBSCRIBE, "x", 1));
  }
  zmq_msg_t message;
  succeeds(zmq_msg_init(&message));
  for (int64_t n = 0; n < int64_t{load.messages} * load.subscribers; ++n) {
    void* const socket = sockets[n % load.subscribers];
    succeeds(zmq_msg_recv(&message, socket, 0));
    if (load.is_request) succeeds(zmq_msg_send(&message, socket, 0));
  }
  succeeds(zmq_msg_close(&message));
  for (void* const socket : sockets) succeeds(zmq_close(socket));
}

double by_zeromq(const Load& load) {
  void* const context = zmq_ctx_new();
  // Unlike PUB, XPUB can wait for a full subscriber, and reports each subscription.
  void* const source = zmq_socket(context, load.is_request ? ZMQ_REQ : ZMQ_XPUB);
  if (const int yes = 1; !load.is_request) {
    succeeds(zmq_setsockopt(source, ZMQ_XPUB_NODROP, &yes, sizeof(yes)));
    succeeds(zmq_setsockopt(source, ZMQ_XPUB_VERBOSE, &yes, sizeof(yes)));
  }
  succeeds(zmq_bind(source, "inproc://bench"));
  std::thread sink(run_zeromq_sink, context, load);
  std::string received(load.payload_bytes, ' ');
  const auto receive = [&] { succeeds(zmq_recv(source, received.data(), received.size(), 0)); };
  for (int left = load.is_request ? 0 : load.subscribers; left > 0; --left) receive();

  const std::string payload(load.payload_bytes, 'x');
  const double ns = ns_for_each(load, [&] {
    for (int left = load.messages; left > 0; --left) {
      succeeds(zmq_send(source, payload.data(), payload.size(), 0));
      if (load.is_request) receive();
    }
    sink.join();
  });
  succeeds(zmq_close(source));
  succeeds(zmq_ctx_term(context));
  return ns;
}

void print_row(const Load& load) {
  std::array<std::vector<double>, 3> times;
  for (size_t round = 0; round < kRounds; ++round) {
    times[0].push_back(by_pipit(load, 1));
    times[1].push_back(by_pipit(load, 2));
    times[2].push_back(by_zeromq(load));
  }
  std::printf("| %s |", load.name);
  for (auto& each : times) {
    std::ranges::sort(each);
    std::printf(" %.0f |", each[kRounds / 2]);
  }
  const double share = times[0][kRounds / 2] / times[2][kRounds / 2];
  std::printf(" %.2f%s |\n", share, share > load.goal ? " (missed)" : "");
  (void)std::fflush(stdout);
}

}  // namespace

int run(double scale) {
  require(scale >= 0.001 && scale <= 100, "SCALE is a number between 0.001 and 100");
  const auto scaled = [scale](int messages) { return static_cast<int>(messages * scale); };
  std::puts(
      "| time of a message, ns | Pipit | with 2 reactors | ZeroMQ | Pipit's share of ZeroMQ's |");
  std::puts("|---|---:|---:|---:|---:|");
  for (const Load& load : {Load{"publish 16 bytes", 16, scaled(2'000'000)},
                           Load{"publish 128 bytes", 128, scaled(1'000'000)},
                           Load{"publish 1 KiB", 1024, scaled(400'000)},
                           Load{"publish 16 KiB", 16'384, scaled(100'000)},
                           Load{"publish to 10 subscribers", 128, scaled(200'000), 10},
                           Load{"request and reply", 128, scaled(10'000), 1, true, 1}})
    print_row(load);
  return 0;
}

}  // namespace bench_threads

int main(int count, char** arguments) {
  return bench_threads::run(count > 1 ? std::strtod(arguments[1], nullptr) : 1);
}
