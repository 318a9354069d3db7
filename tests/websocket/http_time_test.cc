// Proves what clients of HTTP get as time passes: slow readers and senders, tokens, and limits for rates.
#include <doctest/doctest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/message.h"
#include "server/parts/http/lingering_close.h"
#include "server/parts/http/stream_feed.h"
#include "tests/websocket/http_world.h"

namespace http_time_test {

using namespace pipit;
using test::HttpLine;
using test::HttpWorld;

namespace {

std::string get(const std::string& path) { return "GET " + path + " HTTP/1.1\r\nHost: h\r\n\r\n"; }

std::string post(const std::string& path, const std::string& body = "x",
                 const std::string& headers = "") {
  return "POST " + path + " HTTP/1.1\r\nHost: h\r\n" + headers +
         "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
}

size_t count(HttpLine& line, std::string_view text) {
  const std::string& all = line.pipe.written();
  size_t found = 0;
  for (size_t at = all.find(text); at != all.npos; at = all.find(text, at + 1)) ++found;
  return found;
}

Options with_rate(int64_t messages) {
  Options options;
  options.websocket.max_msgs_per_second = messages;
  options.trusted_proxies = {"10.0.0.1"};
  return options;
}

// Publishes 20 KB a second to four subjects, of which `reader` takes `bytes`. Returns the seconds until it was closed.
int publish_for(HttpWorld& world, HttpLine& reader, size_t bytes, int seconds) {
  const auto healthy = world.connect(get("/sub/p.*")), publisher = world.connect("");
  reader.stop_reading();
  int second = 0;
  for (; second < seconds && !reader.pipe.closed(); ++second) {
    for (int i = 0; i < 4; ++i)
      world.send(*publisher, post("/pub/p." + std::to_string(i), std::string(5000, 'x')));
    reader.take(bytes);
    world.pass(kNsPerSecond);
  }
  CHECK(count(*healthy, "data:") == static_cast<size_t>(4 * second));
  return second;
}

}  // namespace

TEST_CASE("an event stream that is always behind stays open while it is read") {
  HttpWorld world({});
  const auto reader = world.connect(get("/sub/p.*?slow_consumer=keep_newest"));
  CHECK(publish_for(world, *reader, 4000, 200) == 200);
}

TEST_CASE("an event stream that is read one byte a second is closed, and others get everything") {
  for (const std::string rule : {"disconnect", "drop_oldest", "keep_newest"}) {
    HttpWorld world({});
    const auto reader = world.connect(get("/sub/p.*?slow_consumer=" + rule));
    CHECK(publish_for(world, *reader, 1, 200) < (rule == "disconnect" ? 20 : 120));
  }
}

TEST_CASE("one large reply or event may take longer than write_deadline") {
  HttpWorld world({});
  const auto reader = world.connect(get("/sub/answers.*")), service = world.connect(get("/sub/a"));
  const auto asker = world.connect(post("/req/a?inbox=answers"));
  const std::string& request = service->pipe.written();
  const size_t inbox = request.find("answers.");
  REQUIRE(inbox != request.npos);
  reader->stop_reading();
  asker->stop_reading();
  world.connect(post("/pub/" + request.substr(inbox, request.find('"', inbox) - inbox),
                     std::string(400'000, 'x') + "the end"));
  for (int second = 0; second < 22; ++second) {
    reader->take(20'000);
    asker->take(20'000);
    world.pass(kNsPerSecond);
  }
  CHECK(reader->has("the end"));
  CHECK(asker->has("the end"));
}

TEST_CASE("a client beyond those that linger is refused and closed") {
  HttpWorld world({});
  const std::string head = "POST /pub/a HTTP/1.1\r\nHost: h\r\nContent-Length: 9000000\r\n\r\n";
  for (size_t i = 0; i < http_api::LingeringClose::kMax; ++i) world.connect(head);
  const auto last = world.connect(head);
  CHECK(last->has(" 413 "));
  CHECK(last->pipe.closed());
}

TEST_CASE("a quiet event stream gets comments, and is closed if they are not acknowledged") {
  HttpWorld world({});
  const auto there = world.connect(get("/sub/a")), gone = world.connect(get("/sub/a"));
  gone->stop_reading();
  for (int second = 0; second < 120; ++second) world.pass(kNsPerSecond);
  CHECK(count(*there, "\n:\n") >= 6);
  CHECK_FALSE(there->pipe.closed());
  CHECK(gone->pipe.closed());
}

TEST_CASE("a request that never ends is refused, and nothing of it is published") {
  HttpWorld world({});
  const auto reader = world.connect(get("/sub/a"));
  const std::string head = "POST /pub/a HTTP/1.1\r\nHost: h\r\n";
  for (const std::string& begin :
       {head + "Content-Length: 1000\r\n\r\n", head + "Transfer-Encoding: chunked\r\n\r\nfff\r\n",
        post("/pub/b") + head + "Long: "}) {
    const auto sender = world.connect(begin);
    for (int second = 0; second < 45; ++second) {
      CHECK(sender->has(" 408 ") == (second > (begin.ends_with("Long: ") ? 9 : 10)));
      world.send(*sender, "x");
      world.pass(kNsPerSecond);
    }
    CHECK(sender->pipe.closed());
  }
  CHECK_FALSE(reader->has("data:"));
}

TEST_CASE("a token comes at once, and is valid for a minute after its last use") {
  HttpWorld world({});
  const auto page = world.connect(post("/pub/a"));
  const auto new_path = [&] {
    page->pipe.written().clear();
    world.send(*page, post("/token", ""));
    REQUIRE(page->has(R"({"token":")"));
    const std::string rest = page->pipe.written().substr(page->pipe.written().find(":\"") + 2);
    return "/sub/a?token=" + rest.substr(0, rest.find('"'));
  };
  const std::string used = new_path(), unused = new_path();
  world.pass(59 * kNsPerSecond);
  const auto events = world.connect(get(used));
  CHECK(events->has(" 200 "));
  world.pass(2 * kNsPerSecond);
  CHECK(world.connect(get(unused))->has(" 401 "));
  const auto again = world.connect(get(used));
  CHECK(again->has(" 200 "));
  // A refused request neither uses nor renews it.
  events->pipe.end();
  again->pipe.end();
  world.pass(0);
  world.pass(59 * kNsPerSecond);
  world.connect(get(used + "&unknown=1"))->pipe.end();
  world.pass(2 * kNsPerSecond);
  CHECK(world.connect(get(used))->has(" 401 "));
}

TEST_CASE("a rate holds for an address that opens a connection for each request") {
  HttpWorld world(with_rate(5));
  const auto reader = world.connect(get("/sub/a"), "192.0.2.9");
  std::vector<std::shared_ptr<HttpLine>> lines;
  for (int i = 0; i < 100; ++i) {
    lines.push_back(world.connect(post("/pub/a"), "2001:db8::" + std::to_string(i + 1)));
    lines.back()->pipe.end();
    world.pass(0);
  }
  CHECK(count(*reader, "data:") == 5);
  CHECK(world.connect(post("/pub/b"), "192.0.2.1")->has(" 204 "));
  world.pass(2 * kNsPerSecond);
  CHECK(count(*reader, "data:") == 15);
  world.pass(20 * kNsPerSecond);
  const auto with = [&lines](std::string_view status) {
    return std::ranges::count_if(lines, [status](const auto& line) { return line->has(status); });
  };
  CHECK(count(*reader, "data:") == 56);  // those that have had to wait for 10 s at most
  CHECK(with(" 204 ") == 56);
  CHECK(with(" 429 ") == 44);
}

TEST_CASE("behind a proxy each visitor has a rate of its own, also on a shared connection") {
  HttpWorld world(with_rate(5));
  const auto proxy = world.connect("", "10.0.0.1");
  for (int i = 0; i < 11; ++i)
    world.send(*proxy,
               post("/pub/a", "x", "X-Forwarded-For: 192.0.2." + std::to_string(i % 2) + "\r\n"));
  CHECK(count(*proxy, " 204 ") == 10);
  world.pass(kNsPerSecond / 5);
  CHECK(count(*proxy, " 204 ") == 11);
}

TEST_CASE("the rate of a user outlasts its connections, whatever their addresses") {
  Options options = with_rate(0);
  options.websocket.max_bytes_per_second = 1000;
  options.authorization.users.resize(1);
  options.authorization.users[0].name = "ann";
  options.authorization.users[0].password = "x";
  HttpWorld world(options);
  const std::string ann = "Authorization: Basic YW5uOng=\r\nConnection: close\r\n";
  const std::string body(499, 'x');  // the subject counts, too
  CHECK(world.connect(post("/pub/a", body, ann), "192.0.2.1")->has(" 204 "));
  const std::string chunked = "POST /pub/a HTTP/1.1\r\n" + ann +
                              "Transfer-Encoding: chunked\r\n\r\n1f3\r\n" + body + "\r\n0\r\n\r\n";
  CHECK(world.connect(chunked, "192.0.2.2")->has(" 204 "));
  const auto third = world.connect(post("/pub/a", body, ann), "192.0.2.3");
  CHECK_FALSE(third->has(" 204 "));
  world.pass(kNsPerSecond / 2);
  CHECK(third->has(" 204 "));
}

TEST_CASE("a request leaves no subscription behind, however it ends") {
  HttpWorld world({});
  const auto service = world.connect(get("/sub/silent")), client = world.connect("");
  world.send(*client, post("/req/nobody") + post("/req/silent?timeout=1s"));
  CHECK(world.broker.accounts.subscriptions() == 2);
  world.pass(kNsPerSecond);
  CHECK((client->has(" 503 ") && client->has(" 504 ")));
  CHECK(world.broker.accounts.subscriptions() == 1);
}

TEST_CASE("a request whose inbox is refused is not published") {
  Options options;
  options.max_sub_tokens = 2;
  HttpWorld world(options);
  const auto service = world.connect(get("/sub/a"));
  CHECK(world.connect(post("/req/a?inbox=too.long"))->has(" 403 "));
  CHECK_FALSE(service->has("data:"));
}

TEST_CASE("requests wait in the kernel while their client does not read the answers") {
  HttpWorld world({});
  const auto client = world.connect("");
  client->stop_reading();
  std::string requests;
  for (int i = 0; i < 5000; ++i) requests += get("/nowhere");
  world.send(*client, requests);
  CHECK_FALSE(client->pipe.reading());
  for (int round = 0; round < 100; ++round) {
    client->take(HttpLine::kKernelBytes);
    world.pass(kNsPerMs);
  }
  CHECK(count(*client, " 404 ") == 5000);
}

TEST_CASE("a large body arrives whole, wherever the next request begins") {
  HttpWorld world({});
  const auto reader = world.connect(get("/sub/a?format=plain")), client = world.connect("");
  const std::string body(100'000, 'b');
  const std::string large = post("/pub/a", body, "Header-Kind: large\r\n");
  // The longer ones leave no room behind the body.
  for (const size_t next : {size_t{1}, size_t{4020}, size_t{9000}}) {
    reader->pipe.written().clear();
    world.send(*client, large.substr(0, 20'000));
    world.send(*client, large.substr(20'000) + post("/pub/a", std::string(next, 'n')));
    CHECK(reader->has("data: " + body + "\n"));
    CHECK(reader->has("data: " + std::string(next, 'n') + "\n"));
  }
  CHECK(count(*client, " 204 ") == 6);
}

// Else the readers of its subject would wait for seconds until the next poll.
TEST_CASE("a poll is answered also before the first message after a sequence") {
  proto::Message none;
  none.payload = "NATS/1.0 404\r\n\r\n";
  none.header_size = static_cast<uint32_t>(none.payload.size());
  http_api::StreamFeed feed("S", "a", http_api::EventId{7}, {});
  std::string events;
  for (const bool polls : {false, true}) {
    REQUIRE(feed.poll() == polls);
    CHECK(feed.next_request().find(R"("seq":8)") != std::string::npos);
    CHECK(feed.take(none, events).empty());
    CHECK(feed.take_found().has_value() == polls);
  }
}

}  // namespace http_time_test
