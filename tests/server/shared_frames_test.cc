// Proves compressed fan-out: each WebSocket subscriber gets all of a turn as one message that is about as small as its
// text allows, made once for those whose texts are equal; and others get what they always got.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "server/buffers/outbound.h"
#include "server/buffers/shared_text.h"
#include "tests/server/small_broker.h"
#include "tests/support/ws_frame.h"
#include "transport/websocket/ws_deflate.h"

namespace shared_frames_test {

using namespace pipit;
using test::SmallBroker;
using test::WsFrame;

namespace {

Options compressing() {
  Options options;
  options.max_pending = 64 << 20;
  options.websocket.compression = true;
  return options;
}

// A subscriber over WebSocket.
SmallBroker::Pipe subscribe(SmallBroker& broker, std::string_view sid, std::string_view fields) {
  SmallBroker::Pipe pipe = broker.connect(0, kNatsWebsocket);
  pipe->feed(test::upgrade_request("/", fields));
  const std::string text =
      "CONNECT {\"verbose\":false,\"headers\":true}\r\nSUB a " + std::string(sid) + "\r\nPING\r\n";
  pipe->feed(WsFrame{.payload = text}.bytes());
  broker.settle();
  pipe->written().clear();
  return pipe;
}

std::string carried(const SmallBroker::Pipe& pipe) {
  std::string all, message;
  bool compressed = false;
  while (auto frame = test::take_frame(pipe->written())) {
    if (frame->op != test::kWsContinue) compressed = frame->rsv == 4;
    message += frame->payload;
    if (!frame->fin) continue;
    all += compressed ? test::inflate_message(message).value_or("not deflate") : message;
    message.clear();
  }
  return all;
}

std::string chatter(size_t size) {
  std::string text;
  for (uint32_t i = 1; text.size() < size; i = i * 1664525 + 1013904223)
    text += "word" + std::to_string(i >> 20) + " ";
  text.resize(size);
  return text;
}

constexpr std::string_view kOffer = "Sec-WebSocket-Extensions: permessage-deflate\r\n";

}  // namespace

TEST_CASE("what a thousand pages get alike is deflated once") {
  if (!net::kDeflateBuilt) return;
  SmallBroker broker(1, compressing());
  SmallBroker::Pipe publisher = broker.client(0);
  std::vector<SmallBroker::Pipe> subscribers;
  for (int i = 0; i < 1000; ++i) subscribers.push_back(subscribe(broker, "7", kOffer));
  const std::string payload = chatter(16 * 1024);
  for (int round = 1; round <= 3; ++round) {
    const uint64_t before = broker.ingress.websocket_scratch().messages_deflated();
    publisher->feed("PUB a 16384\r\n" + payload + "\r\n");
    broker.settle();
    CHECK(broker.ingress.websocket_scratch().messages_deflated() == before + 1);
    broker.ingress.end_turn(broker[0].settings());
    const std::string wanted = "MSG a 7 16384\r\n" + payload + "\r\n";
    // Compared first: a thousand CHECKs of 16 KiB each would be the test's whole time.
    for (const SmallBroker::Pipe& subscriber : subscribers)
      if (const std::string got = carried(subscriber); got != wanted) CHECK(got == wanted);
  }
}

TEST_CASE("whatever is published in a turn reaches a page as one WebSocket message") {
  if (!net::kDeflateBuilt) return;
  for (const int readers : {1, 2, 12, 20}) {
    for (const bool alike : {true, false}) {
      SmallBroker broker(1, compressing());
      SmallBroker::Pipe publisher = broker.client(0);
      std::vector<SmallBroker::Pipe> subscribers;
      for (int i = 0; i < readers; ++i)
        subscribers.push_back(subscribe(broker, alike ? "1" : std::to_string(i), kOffer));
      for (const size_t size : {16u, 130u, 1024u, 4096u}) {
        CAPTURE(readers);
        CAPTURE(alike);
        CAPTURE(size);
        std::string text, plain;
        for (size_t i = 0; i < 50; ++i) {
          const std::string payload = chatter(size + i).substr(i);
          text += "PUB a " + std::to_string(size) + "\r\n" + payload + "\r\n";
          plain += "MSG a 1 " + std::to_string(size) + "\r\n" + payload + "\r\n";
        }
        publisher->feed(text);
        broker.settle();
        broker.ingress.end_turn(broker[0].settings());
        // zlib's default level leaves less than its fastest, which is the measure.
        const size_t most = test::deflate_message(plain).size() * 5 / 4 + 20;
        for (const SmallBroker::Pipe& subscriber : subscribers) {
          if (const size_t sent = subscriber->written().size(); sent > most) CHECK(sent <= most);
          REQUIRE(test::take_frame(subscriber->written()).has_value());
          if (!subscriber->written().empty()) CHECK(subscriber->written() == "");
        }
      }
    }
  }
}

TEST_CASE("each way to agree on compression gets its own form, and all get the same bytes") {
  if (!net::kDeflateBuilt) return;
  SmallBroker broker(1, compressing());
  SmallBroker::Pipe publisher = broker.client(0);
  SmallBroker::Pipe tcp = broker.client(0, "SUB a tcp\r\n");
  const std::string browser = std::string(kOffer) + "User-Agent: Mozilla/5.0 Chrome/120.0\r\n";
  const std::string window =
      "Sec-WebSocket-Extensions: permessage-deflate; "
      "server_max_window_bits=10\r\n";
  std::vector<SmallBroker::Pipe> all;
  for (std::string_view fields : {kOffer, std::string_view(browser), std::string_view(window),
                                  std::string_view(), kOffer, std::string_view(browser)})
    all.push_back(subscribe(broker, "1", fields));
  for (size_t size : {100u, 1023u, 1024u, 5000u, 70000u, 400000u}) {
    CAPTURE(size);
    const std::string payload = chatter(size);
    const uint64_t before = broker.ingress.websocket_scratch().messages_deflated();
    const std::string head = "NATS/1.0\r\nA: b\r\n\r\n", total = std::to_string(size + head.size());
    publisher->feed("PUB a " + std::to_string(size) + "\r\n" + payload + "\r\n" + "HPUB a " +
                    std::to_string(head.size()) + " " + total + "\r\n" + head + payload + "\r\n");
    broker.settle();
    if (size < 100'000) CHECK(broker.ingress.websocket_scratch().messages_deflated() == before + 3);
    const std::string rest = " " + std::to_string(size) + "\r\n" + payload + "\r\nHMSG a ";
    const std::string end =
        " " + std::to_string(head.size()) + " " + total + "\r\n" + head + payload + "\r\n";
    for (const SmallBroker::Pipe& pipe : all) CHECK(carried(pipe) == "MSG a 1" + rest + "1" + end);
    CHECK(test::take(tcp) == "MSG a tcp" + rest + "tcp" + end);
  }
}

TEST_CASE(
    "a subscriber that reads slowly gets the shared bytes when it reads, and only they wait") {
  if (!net::kDeflateBuilt) return;
  SmallBroker broker(1, compressing());
  SmallBroker::Pipe publisher = broker.client(0);
  SmallBroker::Pipe slow = subscribe(broker, "1", kOffer), quick = subscribe(broker, "2", kOffer);
  slow->allow(100);
  std::string wanted;
  for (int i = 0; i < 20; ++i) {
    const std::string payload = chatter(20000 + static_cast<size_t>(i));
    const std::string line = " " + std::to_string(payload.size()) + "\r\n";
    publisher->feed("PUB a" + line + payload + "\r\n");
    broker.settle();
    broker.ingress.end_turn(broker[0].settings());
    wanted += "MSG a 1" + line + payload + "\r\n";
    CHECK(carried(quick) == "MSG a 2" + line + payload + "\r\n");
  }
  while (slow->written().size() < 10000) slow->allow(777);
  slow->allow(SIZE_MAX);
  broker.settle();
  CHECK(carried(slow) == wanted);
  CHECK(slow->written().empty());
}

TEST_CASE("what compression saves is no progress of a subscriber that has stopped reading") {
  if (!net::kDeflateBuilt) return;
  Options options = compressing();
  options.write_deadline_ns = kNsPerSecond;
  SmallBroker broker(1, options);
  SmallBroker::Pipe publisher = broker.client(0);
  std::vector<SmallBroker::Pipe> subscribers;
  for (size_t i = 0; i < SharedText::kMany; ++i)
    subscribers.push_back(subscribe(broker, "1", kOffer));
  const SmallBroker::Pipe& slow = subscribers.front();
  slow->allow(10);
  const int64_t began_ns = SmallBroker::now_ns();
  while (!slow->closed() && SmallBroker::now_ns() - began_ns < 10 * kNsPerSecond) {
    publisher->feed("PUB a 1000\r\n" + std::string(1000, 'x') + "\r\n");
    broker.settle();
    SmallBroker::now_ns() += kNsPerSecond / 4;
  }
  CHECK(slow->closed());
  CHECK(SmallBroker::now_ns() - began_ns < 2 * kNsPerSecond);
  CHECK_FALSE(subscribers.back()->closed());
}

}  // namespace shared_frames_test
