// Proves that text which subscribers share is what each of them would have got alone: every one gets
// exactly its bytes, in order, whatever sid, headers and stream it has, whether it comes late, ends a
// subscription or reads slowly. The oracle is a string a subscriber.
#include "server/buffers/shared_text.h"

#include <doctest/doctest.h>

#include <map>
#include <string>
#include <vector>

#include "server/crypto/identity.h"
#include "tests/server/small_broker.h"
#include "tests/support/ws_frame.h"
#include "transport/websocket/ws_deflate.h"

namespace shared_text_test {

using namespace pipit;
using test::SmallBroker;
using test::WsFrame;

namespace {

constexpr std::string_view kHeaders = "NATS/1.0\r\nA: b\r\n\r\n";

struct Reader {
  SmallBroker::Pipe pipe;
  bool websocket = false, headers = true, slow = false;
  struct Wish {
    std::string sid;
    uint64_t left = UINT64_MAX;
  };
  std::map<std::string, Wish> wishes;  // by subject
  std::string wanted, got, message;
  bool compressed = false;

  void say(std::string_view text) const {
    pipe->feed(websocket ? WsFrame{.payload = std::string(text)}.bytes() : std::string(text));
  }
  // Takes the messages that have arrived whole.
  void read() {
    if (!websocket) {
      got += test::take(pipe);
      return;
    }
    while (auto frame = test::take_frame(pipe->written())) {
      if (frame->op != test::kWsContinue) compressed = frame->rsv == 4;
      message += frame->payload;
      if (!frame->fin) continue;
      got += compressed ? test::inflate_message(message).value_or("not deflate") : message;
      message.clear();
    }
  }
  void expect(const std::string& subject, const std::string& payload, bool with_headers) {
    const auto found = wishes.find(subject);
    if (found == wishes.end()) return;
    const std::string line = " " + subject + " " + found->second.sid + " ";
    const std::string size = std::to_string(payload.size());
    if (with_headers && headers)
      wanted += "HMSG" + line + std::to_string(kHeaders.size()) + " " +
                std::to_string(kHeaders.size() + payload.size()) + "\r\n" + std::string(kHeaders);
    else
      wanted += "MSG" + line + size + "\r\n";
    wanted += payload + "\r\n";
    if (--found->second.left == 0) wishes.erase(found);
  }
};

class World {
 public:
  explicit World(uint64_t seed) : random_(seed), broker_(1, options()) {
    publisher_ = broker_.client(0);
    for (char& c : letters_) c = static_cast<char>('a' + random_.below(26));
  }

  void come() {
    Reader reader;
    reader.websocket = random_.below(2) == 0;
    reader.headers = random_.below(4) != 0;
    reader.pipe = broker_.connect(0, reader.websocket ? kNatsWebsocket : kNatsTcp);
    if (reader.websocket) {
      std::string fields;
      if (random_.below(2) == 0) fields += "Sec-WebSocket-Extensions: permessage-deflate\r\n";
      if (random_.below(2) == 0) fields += "User-Agent: Mozilla/5.0 Chrome/120.0\r\n";
      reader.pipe->feed(test::upgrade_request("/", fields));
    }
    const std::string headers = reader.headers ? "true" : "false";
    reader.say("CONNECT {\"verbose\":false,\"headers\":" + headers + "}\r\n");
    for (const std::string subject : {"a", "b", "c"}) {
      if (random_.below(4) == 0) continue;
      Reader::Wish wish;
      // Most are pages of one application.
      wish.sid = random_.below(8) == 0 ? std::to_string(random_.below(1000)) + subject : subject;
      std::string text = "SUB " + subject + " " + wish.sid + "\r\n";
      if (random_.below(8) == 0) {
        wish.left = 1 + random_.below(50);
        text += "UNSUB " + wish.sid + " " + std::to_string(wish.left) + "\r\n";
      }
      reader.say(text);
      reader.wishes[subject] = wish;
    }
    broker_.settle();
    reader.pipe->written().clear();
    readers_.push_back(std::move(reader));
  }

  void publish() {
    const std::string subject(1, static_cast<char>('a' + random_.below(3)));
    const uint64_t length = random_.below(20) == 0 ? random_.below(5000) : random_.below(300);
    const std::string payload = letters_.substr(random_.below(5000), length);
    const bool headers = random_.below(3) == 0;
    const std::string size = std::to_string(payload.size());
    if (headers)
      publisher_->feed("HPUB " + subject + " " + std::to_string(kHeaders.size()) + " " +
                       std::to_string(kHeaders.size() + payload.size()) + "\r\n" +
                       std::string(kHeaders) + payload + "\r\n");
    else
      publisher_->feed("PUB " + subject + " " + size + "\r\n" + payload + "\r\n");
    for (Reader& reader : readers_) reader.expect(subject, payload, headers);
  }

  void change_one() {
    Reader& reader = readers_[random_.below(readers_.size())];
    switch (random_.below(5)) {
      case 0:
        reader.slow = true;
        return reader.pipe->allow(random_.below(5000));
      case 1:
        reader.slow = false;
        return reader.pipe->allow(SIZE_MAX);
      case 2:
        reader.say("PING\r\n");
        reader.wanted += "PONG\r\n";
        return;
      case 3:
        if (reader.wishes.empty()) return;
        reader.say("UNSUB " + reader.wishes.begin()->second.sid + "\r\n");
        reader.wishes.erase(reader.wishes.begin());
        return;
      default:
        reader.pipe->end();
        broker_.settle();
        std::swap(reader, readers_.back());
        readers_.pop_back();
        return come();
    }
  }

  void turn() {
    broker_.settle();
    broker_.ingress.end_turn(broker_[0].settings());
  }

  void check() {
    turn();
    for (Reader& reader : readers_) {
      reader.read();
      if (!reader.slow && reader.got != reader.wanted) CHECK(reader.got == reader.wanted);
      if (!reader.wanted.starts_with(reader.got)) CHECK(reader.got == reader.wanted);
      reader.wanted.erase(0, reader.got.size());
      reader.got.clear();
    }
  }

  void end() {
    for (Reader& reader : readers_) {
      reader.slow = false;
      reader.pipe->allow(SIZE_MAX);
    }
    check();
  }

  uint64_t below(uint64_t bound) { return random_.below(bound); }

 private:
  static Options options() {
    Options options;
    options.max_pending = 64 << 20;
    options.websocket.compression = net::kDeflateBuilt;
    return options;
  }

  Random random_;
  SmallBroker broker_;
  SmallBroker::Pipe publisher_;
  std::string letters_ = std::string(10'000, ' ');  // of which payloads are cut out
  std::vector<Reader> readers_;
};

}  // namespace

TEST_CASE("subscribers that share text get exactly their own bytes, in order") {
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    CAPTURE(seed);
    World world(seed);
    for (int i = 0; i < 60; ++i) world.come();
    for (int turn = 0; turn < 60; ++turn) {
      for (uint64_t count = world.below(turn % 10 == 0 ? 300 : 10); count > 0; --count) {
        world.publish();
        if (world.below(10) == 0) world.change_one();
      }
      world.check();
    }
    world.end();
  }
}

TEST_CASE(
    "shared text counts as pending for each: who never reads is cut off, others miss nothing") {
  Options options;
  options.max_pending = 256 << 10;
  options.write_deadline_ns = 3600 * kNsPerSecond;
  SmallBroker broker(1, options);
  SmallBroker::Pipe publisher = broker.client(0);
  std::vector<SmallBroker::Pipe> readers;
  for (int i = 0; i < 30; ++i) readers.push_back(broker.client(0, "SUB a 1\r\n"));
  const SmallBroker::Pipe& slow = readers.front();
  slow->allow(0);
  const std::string payload(1000, 'x'), text = "MSG a 1 1000\r\n" + payload + "\r\n";
  size_t sent = 0;
  while (!slow->closed() && sent < 1000) {
    publisher->feed("PUB a 1000\r\n" + payload + "\r\n");
    SmallBroker::now_ns() += 5 * kNsPerMs;  // a publisher may be held back for the slow one
    broker.settle();
    ++sent;
  }
  CHECK(broker[0].counters().slow_consumers == 1);
  CHECK(slow->written().empty());
  CHECK(sent * text.size() > 250 << 10);
  CHECK(sent * text.size() < 264 << 10);
  for (size_t i = 1; i < readers.size(); ++i)
    if (readers[i]->written().size() != sent * text.size())
      CHECK(readers[i]->written().size() == sent * text.size());
}

namespace {

proto::Message message_of(const std::string& payload, const std::string& size) {
  proto::Message message;
  message.subject = "a";
  message.size_text = size;
  message.payload = payload;
  return message;
}

}  // namespace

TEST_CASE("texts of one class of subscribers lie one behind the other, and sheets are used again") {
  net::SlabPool pool;
  SharedText texts(pool);
  const std::string payload = "hello", size = "5";
  const proto::Message message = message_of(payload, size);
  const char* tails[3] = {};
  const char* first = nullptr;
  std::vector<net::SlabRef> held;
  for (int round = 0; round < 3; ++round) {
    REQUIRE(texts.begin(message));
    for (int subscriber = 0; subscriber < 30; ++subscriber) {
      const int kind = subscriber % 3;
      const SharedText::Text* const text = texts.find(std::to_string(kind), false, tails[kind]);
      REQUIRE(text != nullptr);
      CHECK(text->bytes == "MSG a " + std::to_string(kind) + " 5\r\nhello\r\n");
      if (subscriber < 3 && round > 0) CHECK(text->bytes.data() == tails[kind]);
      if (first == nullptr) first = text->bytes.data();
      if (subscriber >= 27) {
        tails[kind] = text->bytes.data() + text->bytes.size();
        held.push_back(text->sheet->share());
      }
    }
    texts.end();
  }
  held.clear();
  REQUIRE(texts.begin(message));
  CHECK(texts.find("0", false, nullptr)->bytes.data() == first);
  texts.end();
}

TEST_CASE("subscribers that all have sids of their own are left to themselves") {
  net::SlabPool pool;
  SharedText texts(pool);
  const std::string payload = "hello", size = "5";
  const proto::Message message = message_of(payload, size);
  REQUIRE(texts.begin(message));
  size_t written = 0;
  for (int i = 0; i < 100; ++i) written += texts.find(std::to_string(i), false, nullptr) != nullptr;
  CHECK(written < 10);
  texts.end();
  CHECK_FALSE(texts.begin(message));
}

}  // namespace shared_text_test
