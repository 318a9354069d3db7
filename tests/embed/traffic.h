// Publishers, subscribers and a log for the tests of a Host.
#pragma once
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "tests/embed/host.h"
#include "tests/support/tcp_client.h"

namespace pipit::test {

// Texts from any thread.
class Lines {
 public:
  void add(std::string_view line) {
    const std::scoped_lock lock(mutex_);
    all_.emplace_back(line);
  }
  size_t count(std::string_view part = {}) const {
    const std::scoped_lock lock(mutex_);
    return static_cast<size_t>(std::ranges::count_if(
        all_, [part](const std::string& line) { return line.find(part) != std::string::npos; }));
  }
  Options logging(Options options, LogLevel wanted) {
    options.log = [this, wanted](LogLevel level, std::string_view line) {
      if (level == wanted) add(line);
    };
    return options;
  }

 private:
  mutable std::mutex mutex_;
  std::vector<std::string> all_;
};

// A client whose callback counts messages.
struct Counter {
  Counter(Host& host, std::string_view subject, std::chrono::milliseconds each = {})
      : client(host.client()),
        subscription(must(client->subscribe(subject, [this, each](const MessageView&) {
          if (each.count() > 0) std::this_thread::sleep_for(each);
          ++count;
        }))) {
    host.call([&] { return client->flush(kHostPatience); });
  }
  bool gets(Host& host, size_t all) const {
    return host.until([&] { return count >= all || client->closed(); }) && count == all;
  }

  mutable std::atomic<size_t> count{0};
  std::unique_ptr<Client> client;
  Subscription subscription;
};

inline TcpClient dialed(int port, std::string_view first = "CONNECT {\"verbose\":false}\r\n") {
  auto socket = TcpClient::dial(static_cast<uint16_t>(port));
  REQUIRE(socket.has_value());
  TcpClient client = std::move(socket).value();
  client.send(first);
  return client;
}

inline constexpr size_t kSockets = 8, kEach = 1000, kFlood = kSockets * kEach;

// Sends kFlood messages to "a". Keep the sockets, or the server may lose what it has not read.
inline std::vector<TcpClient> flood(Host& host, int port, bool by_mqtt = false) {
  const std::string payload(100, 'x');
  const std::string_view mqtt_connect("\x10\x0c\0\4MQTT\4\2\0\0\0\0", 14);
  const std::string one =
      by_mqtt ? std::string("\x30\x67\0\1a", 5) + payload : "PUB a 100\r\n" + payload + "\r\n";
  std::string text;
  for (size_t n = 0; n < kEach; ++n) text += one;
  std::vector<TcpClient> sockets;
  for (size_t n = 0; n < kSockets; ++n)
    sockets.push_back(by_mqtt ? dialed(port, mqtt_connect) : dialed(port));
  host.beside([&] {
    for (TcpClient& socket : sockets) socket.send(text);
  });
  return sockets;
}

inline Options with_small_inboxes(Options options) {
  options.max_pending = 64 << 10;
  options.max_payload = 16 << 10;
  return options;
}

}  // namespace pipit::test
