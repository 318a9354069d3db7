// The disk, hosts and clients of the tests of a stop and of lame duck mode. shutdown_test.cc connects HeldDisk to fdatasync().
#pragma once
#include <doctest/doctest.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include "server/parts/built_parts.h"
#include "server/process/sharing/shared_drive.h"
#include "server/server_impl.h"
#include "tests/broker/random_moves.h"
#include "tests/server/embedded.h"
#include "tests/support/temp_dir.h"

namespace shutdown_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::string_literals;

// No commit completes while this exists, until release().
class HeldDisk {
 public:
  HeldDisk() { is_held() = true; }
  ~HeldDisk() { release(); }
  HeldDisk(const HeldDisk&) = delete;
  HeldDisk& operator=(const HeldDisk&) = delete;

  static void release() { is_held() = false; }
  static void pass() {
    while (is_held()) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }

 private:
  static std::atomic<bool>& is_held() {
    static std::atomic<bool> held{false};
    return held;
  }
};

inline Options options_with_store(const TempDir& folder) {
  Options options = local_options();
  options.jetstream.enabled = true;
  options.jetstream.domain = "d";
  options.jetstream.store_dir = folder.path().string();
  return options;
}

// With PIPIT_RANDOM_MOVES=1, it has the broker's Drive, whose reactors then move at random turns.
struct ThreeReactors : ThreadsHost {
  explicit ThreeReactors(Options options) : ThreadsHost(start_three(std::move(options))) {}
  static std::unique_ptr<Server> start_three(Options options) {
    options.reactors = 3;
    if (!RandomMoves::is_wanted()) return started(std::move(options));
    auto server = Server::Impl::create(
        std::move(options), built_parts(), kHealthMinuteNs, 0, {}, [](ReactorLoops& loops) {
          return make_shared_drive(loops, std::make_unique<RandomMoves>());
        });
    REQUIRE_MESSAGE(server.ok(), server.error().text);
    REQUIRE(server.value()->start().ok());
    return std::move(server).value();
  }
  static void run_a_little(Deadline) { std::this_thread::sleep_for(std::chrono::milliseconds(1)); }
};

// A NATS client that gets all replies on the subject "r".
template <class Host>
class Caller {
 public:
  explicit Caller(Host& host) : host_(host), talk_(host.server->client_port()) {
    talk_.say("CONNECT {\"verbose\":false,\"headers\":true,\"no_responders\":true}\r\nSUB r 1\r\n");
  }

  void say(std::string_view text) { talk_.say(text); }
  void ask(const std::string& subject, const std::string& body = {}) {
    say("PUB " + subject + " r " + std::to_string(body.size()) + "\r\n" + body + "\r\n");
  }
  void api(const std::string& endpoint, const std::string& body = {}) {
    ask("$JS.d.API." + endpoint, body);
  }
  void expect(std::string_view text) {
    REQUIRE_MESSAGE(talk_.hears(host_, text), text, " is not in ", talk_.heard());
  }
  void flush() {
    say("PING\r\n");
    expect("PONG\r\n");
  }
  // All that arrives until the server closes the connection.
  std::string rest() {
    REQUIRE(talk_.sees_the_end(host_));
    return talk_.heard();
  }

  // Its subject is its name.
  void create_stream(const std::string& name, const std::string& more = {}) {
    api("STREAM.CREATE." + name, R"({"allow_direct":true,"name":")" + name + '"' + more + '}');
    expect("\"created\"");
  }
  void ask_for_consumer(const std::string& stream) {
    api("CONSUMER.CREATE." + stream + ".C",
        R"({"config":{"durable_name":"C","ack_policy":"explicit"},"stream_name":")" + stream +
            "\"}");
  }
  void create_queue(const std::string& stream) {
    create_stream(stream);
    ask_for_consumer(stream);
    expect("\"num_pending\"");
  }
  // The reply proves that the stream's server has read all earlier requests, also across a link.
  void wait_in_pull() {
    api("CONSUMER.MSG.NEXT.IDLE.C", R"({"batch":1})");
    api("STREAM.NAMES");
    expect("stream_names_response");
  }

 private:
  Host& host_;
  Talk talk_;
};

inline size_t count_of(std::string_view text, std::string_view part) {
  size_t count = 0;
  for (size_t at = text.find(part); at != text.npos; at = text.find(part, at + 1)) ++count;
  return count;
}

inline void expect_after_restart(const TempDir& folder, const std::string& endpoint,
                                 std::string_view text) {
  ThreadsHost host(options_with_store(folder));
  Caller client(host);
  client.api(endpoint);
  client.expect(text);
}

// Returns when the server has read all earlier packets of the device.
inline void ping(ThreeReactors& host, Talk& device) {
  device.say("\xc0\0"s);
  REQUIRE(device.hears(host, "\xd0\0"s));
}

}  // namespace shutdown_test
