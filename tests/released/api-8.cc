// Uses what the C++ headers of 0.4.0 declare or promise beyond api.cc to api-7.cc: version macros,
// load_options(), five settings with their keys, synchronous subscriptions, inboxes, and `on_error`
// of an in-process client.
// Do not change it: each later release must build it without a warning, and it must print "ok".
#include <pipit/abi.h>
#include <pipit/client.h>
#include <pipit/feed_limits.h>
#include <pipit/server.h>
#include <pipit/sync_subscription.h>
#include <pipit/version.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <thread>

#if PIPIT_VERSION_NUMBER < 400 || PIPIT_VERSION_NUMBER != PIPIT_VERSION_MAJOR * 10000 +   \
                                                              PIPIT_VERSION_MINOR * 100 + \
                                                              PIPIT_VERSION_PATCH
#error "the version macros are wrong"
#endif

using namespace std::chrono_literals;
using pipit::AddressFamily, pipit::Errc;

namespace {

// After an error, value() prints it and aborts.
void check(bool good, const char* what, int line) {
  if (good) return;
  std::fprintf(stderr, "api-8.cc:%d: failed: %s\n", line, what);
  std::_Exit(1);
}
#define CHECK(...) check(static_cast<bool>(__VA_ARGS__), #__VA_ARGS__, __LINE__)

bool fails(const auto& result, Errc code) { return !result && result.error().code == code; }

void settings(const std::string& folder) {
  std::ofstream(folder + "/main.conf") << "include 'more.conf'\n";
  std::ofstream(folder + "/more.conf")
      << R"(feature_flags { js_ack_fc_v2: true }, jetstream { compact_interval: "1h" }
    mqtt { wait_for_keep_alive: true, address_family: ipv4 }, listeners: [ { protocol: nats, listen: "[::1]:-1", address_family: ipv6 } ])";
  const pipit::Options plain, set = pipit::load_options(folder + "/main.conf").value();
  CHECK(!plain.jetstream.ack_fc_v2 &&
        plain.jetstream.compact_interval_ns == 168 * 3600 * pipit::kNsPerSecond);
  CHECK(!plain.mqtt.wait_for_keep_alive && plain.mqtt.address_family == AddressFamily::any);
  CHECK(pipit::ListenerOptions().address_family == AddressFamily::any);
  CHECK(set.jetstream.ack_fc_v2 && set.jetstream.compact_interval_ns == 3600 * pipit::kNsPerSecond);
  CHECK(set.mqtt.wait_for_keep_alive && set.mqtt.address_family == AddressFamily::ipv4);
  CHECK(set.listeners.at(0).address_family == AddressFamily::ipv6);
  CHECK(fails(pipit::load_options(folder + "/absent.conf"), Errc::invalid_config));
}

void subscriptions() {
  pipit::Options options;
  options.dont_listen = true;
  const auto server = pipit::Server::create(options).value();
  server->start().value();
  std::atomic<int> overloads = 0;
  const auto captured = std::make_shared<int>();
  const auto client = server
                          ->connect({.on_error =
                                         [&, captured](const pipit::Error& error) {
                                           overloads += error.code == Errc::slow_consumer;
                                         }})
                          .value();
  const std::string inbox = client->new_inbox();
  CHECK(inbox.starts_with("_INBOX.") && inbox != client->new_inbox());

  pipit::SyncSubscription rows;
  rows = client->subscribe_sync("rows", "readers", {.messages = 2, .bytes = 1000}).value();
  CHECK(fails(rows.try_next(), Errc::timeout) && fails(rows.next(1ms), Errc::timeout));
  for (const char* row : {"1", "2", "3", "4"}) client->publish("rows", row).value();
  client->flush(20s).value();
  CHECK(rows.pending() == 2 && rows.pending_bytes() == 10 && rows.dropped() == 2);
  CHECK(rows.next(20s).value()->payload == "1" && rows.try_next().value()->payload == "2");
  CHECK(fails(rows.next(20s), Errc::slow_consumer));
  for (int i = 0; overloads == 0; std::this_thread::sleep_for(10ms)) CHECK(++i < 2000);
  CHECK(!client->closed() && client->status().dropped == 2);
  client->publish("rows", "5").value();
  client->flush(20s).value();
  rows.drain().value();
  CHECK(rows.next(20s).value()->payload == "5" && fails(rows.next(20s), Errc::closed));

  pipit::SyncSubscription replies = client->subscribe_sync(inbox).value();
  std::thread reader([&] { CHECK(fails(replies.next(20s), Errc::closed)); });
  replies.close();
  reader.join();

  // close() has destroyed the callbacks when it returns.
  pipit::Subscription plain =
      client->subscribe("rows", [captured](const pipit::MessageView&) {}).value();
  const long owners = captured.use_count();
  plain.close();
  CHECK(captured.use_count() < owners);
  client->close();
  CHECK(captured.use_count() == 1);
}

}  // namespace

int main() {
  CHECK(std::string("v" PIPIT_VERSION_STRING)
            .starts_with("v" + std::to_string(PIPIT_VERSION_MAJOR) + "."));
  std::string folder = std::filesystem::temp_directory_path() / "api-8.XXXXXX";
  CHECK(mkdtemp(folder.data()));
  settings(folder);
  std::filesystem::remove_all(folder);
  subscriptions();
  std::puts("ok");
}
