// Proves the calls that never wait, try_publish() and post(), for in-process clients and for clients over a socket.
#include <doctest/doctest.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "tests/embed/host.h"

namespace no_wait_test {
namespace {

using namespace pipit;
using namespace pipit::test;

constexpr size_t kMaxPending = size_t{1} << 20U;

Options small_queue_options() {
  Options options = host_options();
  options.max_pending = kMaxPending;
  return options;
}

std::unique_ptr<Client> small_queue_client(const Host& host) {
  if (host.mode() != Mode::socket) return host.client();
  ConnectOptions options;
  options.timeout = kHostPatience;
  options.max_pending = kMaxPending;
  return must(pipit::connect("127.0.0.1:" + std::to_string(host.server->client_port()), options));
}

// Blocks the home thread of a client during its lifetime.
class BlockedHome {
 public:
  explicit BlockedHome(Client& client) {
    std::promise<void> entering;
    const auto entered = entering.get_future();
    must(client.post([entering = std::move(entering), released = release_.get_future()]() mutable {
      entering.set_value();
      released.wait();
    }));
    REQUIRE(entered.wait_for(kHostPatience) == std::future_status::ready);
  }

 private:
  std::promise<void> release_;
};

// Returns the error of the first `call` that fails, which must not have waited for room.
template <class Call>
Errc repeat_until_error(const Call& call) {
  for (int n = 0; n < 100'000; ++n) {
    const auto began = std::chrono::steady_clock::now();
    const Result<void> result = call();
    if (result.ok()) continue;
    CHECK(std::chrono::steady_clock::now() - began < std::chrono::seconds(5));
    return result.error().code;
  }
  return Errc::ok;
}

void count_release(void* count) { ++*static_cast<std::atomic<size_t>*>(count); }

}  // namespace

TEST_CASE("try_publish() sends what publish() sends, in the same order") {
  for (const Mode mode : {Mode::socket, Mode::two_reactors, Mode::poll}) {
    CAPTURE(mode);
    Host host(mode, host_options());
    const auto client = host.client();
    std::vector<std::string> got;
    const auto all = must(client->subscribe("a", [&](const MessageView& message) {
      got.push_back(std::string(message.payload) + "," + std::string(message.reply) + "," +
                    std::string(message.header("Unit").value_or("")));
    }));
    Headers headers;
    must(headers.add("Unit", "V"));
    must(client->try_publish("a", "1"));
    must(client->publish("a", "2"));
    must(client->try_publish("a", Payload::copy("3"), "r"));
    must(client->try_publish("a", headers, "4", "r"));
    must(client->try_publish("a", headers, Payload::copy("5")));
    host.call([&] { return client->flush(kHostPatience); });
    CHECK(got == std::vector<std::string>{"1,,", "2,,", "3,r,", "4,r,V", "5,,V"});

    Payload large = Payload::from(std::string(kMaxPending + 1, 'x'));
    CHECK(client->try_publish("a", std::move(large)).error().code == Errc::exhausted);
    // NOLINTNEXTLINE(bugprone-use-after-move): a failed call leaves the payload
    CHECK(large.size() == kMaxPending + 1);
    const Error invalid = client->try_publish("a b", "").take_error();
    CHECK(invalid.code == Errc::invalid_argument);
    CHECK(std::string(invalid.where) == "Client::try_publish");
    client->close();
    CHECK(client->try_publish("a", "").error().code == Errc::closed);
  }
}

TEST_CASE("try_publish() fails where publish() waits, and leaves the payload with the caller") {
  for (const Mode mode : {Mode::socket, Mode::one_reactor}) {
    CAPTURE(mode);
    const std::string bytes(60'000, 'x');
    std::atomic<size_t> released{0}, received{0};
    size_t sent = 0;
    Host host(mode, host_options());
    const auto publisher = host.client(), reader = must(host.server->connect());
    const auto all = must(reader->subscribe(">", [&](const MessageView& message) {
      CHECK(message.subject == std::to_string(received++));
    }));
    auto blocked = std::make_unique<BlockedHome>(*reader);

    Payload payload;
    CHECK(repeat_until_error([&] {
            payload = Payload::adopt(bytes.data(), bytes.size(), count_release, &released);
            auto result = publisher->try_publish(std::to_string(sent), std::move(payload));
            sent += result.ok() ? 1U : 0U;
            return result;
          }) == Errc::slow_consumer);
    CHECK(payload.view().data() == bytes.data());
    CHECK(released <= sent);
    CHECK(repeat_until_error([&] {
            auto result = publisher->try_publish(std::to_string(sent), bytes);
            sent += result.ok() ? 1U : 0U;
            return result;
          }) == Errc::slow_consumer);

    std::thread releasing([&] { blocked.reset(); });
    CHECK(publisher->publish(std::to_string(sent++), std::move(payload)).ok());
    releasing.join();
    must(publisher->flush(kHostPatience));
    must(reader->flush(kHostPatience));
    CHECK(received == sent);
  }
}

TEST_CASE("post() runs functions in order on the thread of the callbacks, never inside the call") {
  for (const Mode mode : {Mode::socket, Mode::two_reactors, Mode::poll, Mode::libuv}) {
    CAPTURE(mode);
    Host host(mode, host_options());
    const auto client = host.client();
    std::string order;
    std::thread::id home;
    const auto sub = must(client->subscribe("a", [&](const MessageView&) {
      home = std::this_thread::get_id();
      CHECK(client->post([&] { order += 'c'; }).ok());
      CHECK(client->publish("nobody", "").ok());
      order += 'b';
    }));
    must(client->post([&] { order += 'a'; }));
    must(client->publish("a", ""));
    host.call([&] { return client->flush(kHostPatience); });
    must(client->post([&, letter = std::make_unique<char>('d')] {
      CHECK(std::this_thread::get_id() == home);
      order += *letter;
    }));
    host.call([&] { return client->flush(kHostPatience); });
    CHECK(order == "abcd");
    CHECK(client->post(nullptr).error().code == Errc::invalid_argument);
    must(client->post([&] { order += 'e'; }));
    host.call([&] { return client->drain(kHostPatience); });
    CHECK(order == "abcde");
  }
}

TEST_CASE("post() fails at once while too many functions wait, and runs all that it has accepted") {
  for (const Mode mode : {Mode::socket, Mode::one_reactor}) {
    CAPTURE(mode);
    Host host(mode, small_queue_options());
    const auto client = small_queue_client(host);
    size_t accepted = 0;
    std::atomic<size_t> ran{0};
    const auto post = [&] {
      auto result = client->post([&] { ++ran; });
      accepted += result.ok() ? 1U : 0U;
      return result;
    };
    const Callback<void()> kept = [&ran, step = std::make_unique<size_t>(1)] { ran += *step; };
    {
      const BlockedHome blocked(*client);
      CHECK(repeat_until_error(post) == Errc::slow_consumer);
      CHECK(client->post(kept).error().code == Errc::slow_consumer);
    }
    must(client->flush(kHostPatience));
    CHECK(ran == accepted);
    must(client->post(kept));
    must(client->flush(kHostPatience));
    CHECK(ran == accepted + 1);

    // A publish on the home thread empties the queue of calls, but cannot run the functions.
    accepted = ran = 0;
    std::atomic<bool> is_full{false};
    must(client->post([&] {
      CHECK(repeat_until_error([&] {
              CHECK(client->publish("nobody", "").ok());
              return post();
            }) == Errc::slow_consumer);
      is_full = true;
    }));
    REQUIRE(host.until([&] { return is_full.load(); }));
    must(client->flush(kHostPatience));
    CHECK(accepted == kMaxPending / 1024);
    CHECK(ran == accepted);
  }
}

TEST_CASE("closing a client destroys its posted functions without calling them") {
  for (const Mode mode : {Mode::socket, Mode::one_reactor}) {
    CAPTURE(mode);
    Host host(mode, host_options());
    const auto client = host.client();
    const auto calls = std::make_shared<int>(0);
    {
      const BlockedHome blocked(*client);
      must(client->post([&] { client->close(); }));
      must(client->post([calls] { ++*calls; }));
    }
    REQUIRE(host.until([&] { return client->closed(); }));
    client->close();
    CHECK(client->post([calls] { ++*calls; }).error().code == Errc::closed);
    CHECK(calls.use_count() == 1);
    CHECK(*calls == 0);
  }
}

TEST_CASE("a posted function may own its client") {
  for (const Mode mode : {Mode::socket, Mode::one_reactor, Mode::poll}) {
    CAPTURE(mode);
    Host host(mode, host_options());
    for (const bool is_closed : {false, true}) {
      std::shared_ptr<Client> owned = host.client();
      const std::weak_ptr<Client> watched = owned;
      Client& client = *owned;
      if (is_closed) client.close();
      CHECK(client.post([last = std::move(owned)] {}).ok() == !is_closed);
      CHECK(host.until([&] { return watched.expired(); }));
    }
  }
}

TEST_CASE("post() works while a client over a socket reconnects") {
  Host host(Mode::socket, host_options());
  const auto client = small_queue_client(host);
  host.stop();
  REQUIRE(host.until([&] { return client->status().state == ClientStatus::State::reconnecting; }));
  std::atomic<bool> ran{false};
  must(client->post([&] { ran = true; }));
  CHECK(host.until([&] { return ran.load(); }));
}

}  // namespace no_wait_test
