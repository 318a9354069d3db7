// Proves that traces cannot fill the memory: one has a limit, and who asks for many waits until they are sent. And
// that they name nobody who has nothing to do with the message.
#include "server/broker/trace/message_trace.h"

#include <doctest/doctest.h>

#include <cerrno>
#include <string>
#include <string_view>

#include "server/broker/system_events.h"
#include "tests/server/small_broker.h"

namespace message_trace_test {

using namespace pipit;
using test::SmallBroker;
using test::take;

namespace {

// Without it no traces are sent.
struct NoEvents final : SystemEvents {
  bool wanted() const override { return false; }
  void client_changed(ConnectionEvent::Kind, ConnectionSnapshot, const UserJwtFacts*) override {}
  void callout_refused(const std::string&, ConnectionSnapshot, std::string) override {}
  void write_stamp(proto::JsonWriter& json) override { json.null(); }
  void account_changed(const Account&) override {}
};

std::string subscribe(size_t count) {
  std::string text;
  for (size_t i = 0; i < count; ++i) text += "SUB s " + std::to_string(i) + "\r\n";
  return text;
}

constexpr std::string_view kTraced =
    "HPUB s 35 35\r\nNATS/1.0\r\nNats-Trace-Dest: told\r\n\r\n\r\n";

}  // namespace

TEST_CASE("a trace that would be too large tells how many events are left out") {
  SmallBroker small(1);
  NoEvents events;
  small.broker.system = &events;
  const SmallBroker::Pipe listener = small.client(0, "SUB told 1\r\n");
  const SmallBroker::Pipe named = small.connect(0);
  named->feed("CONNECT {\"verbose\":false,\"name\":\"" + std::string(3900, 'x') + "\"}\r\n");
  named->feed(subscribe(2300));
  small.settle();
  small.client(0, kTraced);
  const std::string got = take(listener);
  CHECK(got.size() > 8'000'000);
  CHECK(got.size() < 9'000'000);
  CHECK(got.ends_with(" more events are left out\"}]}\r\n"));
  small.broker.system = nullptr;
}

TEST_CASE("who has asked for traces of many subscribers waits until they are sent") {
  SmallBroker small(2);
  const SmallBroker::Pipe subscriber = small.client(1, subscribe(10));
  const SmallBroker::Pipe publisher = small.client(1);
  std::string text;
  for (int i = 0; i < 100; ++i) text += kTraced;
  publisher->feed(text);
  const auto published = [&] { return small[1].snapshot({}).traffic.in_msgs; };
  CHECK(published() < 30);
  small.settle();
  CHECK(published() == 100);
}

TEST_CASE("a trace does not name the client that has got the place of a subscriber") {
  SmallBroker small(2);
  NoEvents events;
  small.broker.system = &events;
  const SmallBroker::Pipe listener = small.client(0, "SUB told 1\r\n");
  const SmallBroker::Pipe subscriber = small.client(1, subscribe(1));
  const SmallBroker::Pipe publisher = small.client(0);
  publisher->feed(kTraced);  // which the other reactor does not see before the end of this turn
  subscriber->end(ECONNRESET);
  small.turn(1);
  // Without a Handshake, which would take that place itself.
  const auto other = std::make_shared<net::MemoryStream>();
  small[1].awake();
  Connection::accept(
      small[1], {kNatsTcp, small.broker.next_cid++, std::make_unique<sim::SharedStream>(other)});
  other->feed("CONNECT {\"verbose\":false,\"name\":\"somebody\"}\r\n");
  small.settle();
  const std::string got = take(listener);
  CHECK(got.find("subscription is closed") != std::string::npos);
  CHECK(got.find("somebody") == std::string::npos);
  small.broker.system = nullptr;
}

}  // namespace message_trace_test
