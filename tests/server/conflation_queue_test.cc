#include "server/broker/backpressure/conflation_queue.h"

#include <doctest/doctest.h>

#include <string>
#include <string_view>
#include <vector>

#include "server/broker/subscriptions.h"

namespace pipit {
namespace {

constexpr int64_t kMs = 1'000'000;
constexpr size_t kRoom = 64 * 1024 * 1024;

// A reader with one subscription, and a clock.
struct LateReader {
  explicit LateReader(std::vector<SlowConsumerRule> rules, size_t room = kRoom) {
    late.change_rules(std::move(rules), room);
  }
  bool keep(std::string_view subject, std::string_view payload, std::string_view reply = {},
            uint32_t header_size = 0) {
    proto::Message message;
    message.subject = subject;
    message.reply = reply;
    message.payload = payload;
    message.header_size = header_size;
    return late.keep(ref, sub, message, now_ns);
  }
  // "subject payload" of all that waits, which then does not wait any more.
  std::vector<std::string> take() {
    std::vector<std::string> all;
    for (; !late.empty(); late.pop()) {
      const proto::Message& next = late.front().held.message;
      all.push_back(std::string(next.subject) + " " + std::string(next.body()));
    }
    return all;
  }

  Subscriptions subscriptions;
  SubscriptionRecord& sub = subscriptions.add(">", "", "1", 1);
  router::SubRef ref{.sub = sub.slot, .generation = 1};
  ConflationQueue late;
  int64_t now_ns = 0;
};

using Texts = std::vector<std::string>;

}  // namespace

TEST_CASE("a reader that pauses for a moment gets every message") {
  LateReader reader({{">", SlowConsumer::keep_newest}});
  for (const char* const payload : {"1", "2", "3"}) CHECK(reader.keep("a", payload));
  CHECK(reader.take() == Texts{"a 1", "a 2", "a 3"});
  CHECK(reader.late.take_dropped() == 0);
  CHECK(reader.late.bytes() == 0);
}

TEST_CASE("later the newest message of each subject takes the place of the one before") {
  LateReader reader({{">", SlowConsumer::keep_newest}});
  for (const char* const subject : {"a", "b", "a", "c", "b"}) CHECK(reader.keep(subject, "old"));
  reader.now_ns += 100 * kMs;
  CHECK(reader.keep("b", "newer"));
  CHECK(reader.keep("d", "first"));
  CHECK(reader.keep("b", std::string(5000, 'x')));
  CHECK(reader.keep("b", "newest"));
  CHECK(reader.late.take_dropped() == 5);
  CHECK(reader.take() == Texts{"a old", "b newest", "c old", "d first"});
  // It has caught up.
  for (const char* const payload : {"1", "2"}) CHECK(reader.keep("a", payload));
  CHECK(reader.take() == Texts{"a 1", "a 2"});
}

TEST_CASE("what was sent meanwhile is not replaced") {
  LateReader reader({{">", SlowConsumer::keep_newest}});
  for (int i = 0; i < 1000; ++i) CHECK(reader.keep("s." + std::to_string(i), "1"));
  reader.now_ns += 100 * kMs;
  CHECK(reader.keep("s.0", "2"));
  for (int i = 0; i < 500; ++i) reader.late.pop();
  CHECK(reader.keep("s.0", "3"));
  CHECK(reader.keep("s.999", "4"));
  const Texts rest = reader.take();
  CHECK(rest.size() == 501);
  CHECK(rest[499] == "s.999 4");
  CHECK(rest[500] == "s.0 3");
}

TEST_CASE("the oldest are dropped beyond a megabyte") {
  LateReader reader({{"log.*", SlowConsumer::drop_oldest}, {">", SlowConsumer::keep_newest}});
  const std::string payload(10'000, 'x');
  for (int i = 0; i < 199; ++i) CHECK(reader.keep("log." + std::to_string(i), payload));
  CHECK(reader.late.take_dropped() == 0);
  reader.now_ns += 100 * kMs;
  CHECK(reader.keep("log.199", payload));
  CHECK(reader.keep("a", "1"));
  CHECK(reader.late.bytes() <= ConflationQueue::kOldestMax + 1000);
  const uint64_t dropped = reader.late.take_dropped();
  const Texts rest = reader.take();
  CHECK(rest.size() == 201 - dropped);
  CHECK(rest.front().starts_with("log." + std::to_string(dropped) + " "));
  CHECK(rest.back() == "a 1");
  CHECK(reader.keep("log.large", std::string(2 * ConflationQueue::kOldestMax, 'x')));
  CHECK(reader.take().size() == 1);
}

TEST_CASE("memory for a burst is limited") {
  LateReader reader({{">", SlowConsumer::drop_oldest}}, 8 * ConflationQueue::kOldestMax);
  for (int i = 0; i < 100; ++i) {
    CHECK(reader.keep("a", std::string(100'000, 'x')));
    CHECK(reader.late.bytes() <= 4 * ConflationQueue::kOldestMax);
  }
  CHECK(reader.late.bytes() <= ConflationQueue::kOldestMax);
}

TEST_CASE("replies to the latest requests are not kept, whatever their subjects") {
  LateReader reader({{">", SlowConsumer::keep_newest}});
  for (size_t i = 0; i <= ConflationQueue::kMaxReplies; ++i)
    reader.late.expect_reply("me." + std::to_string(i));
  CHECK(reader.keep("me.0", ""));
  CHECK_FALSE(reader.keep("me.1", ""));
  CHECK_FALSE(reader.keep("me." + std::to_string(ConflationQueue::kMaxReplies), ""));
}

TEST_CASE("memory for the newest messages is limited") {
  LateReader reader({{">", SlowConsumer::keep_newest}}, 100'000);
  for (int i = 0; i < 1000; ++i)
    CHECK(reader.keep("s." + std::to_string(i), std::string(500, 'x')));
  CHECK(reader.late.bytes() <= 100'000);
  CHECK(reader.take().back().starts_with("s.999 "));
}

TEST_CASE("messages that must arrive are not kept") {
  LateReader reader({{"$KV.>", SlowConsumer::keep_newest},
                     {"order.*", SlowConsumer::disconnect},
                     {">", SlowConsumer::keep_newest}});
  CHECK_FALSE(reader.keep("_INBOX.a.1", "answer"));
  CHECK_FALSE(reader.keep("$SYS.a", ""));
  CHECK(reader.keep("$KV.a", ""));
  CHECK_FALSE(reader.keep("order.1", ""));
  CHECK_FALSE(reader.keep("a", "", "$JS.ACK.s.c.1.1.1.1.0"));
  CHECK(reader.keep("a", "", "_INBOX.b.1"));
  constexpr std::string_view kHeartbeat = "NATS/1.0 100 Idle Heartbeat\r\n\r\n";
  CHECK_FALSE(reader.keep("a", kHeartbeat, "", kHeartbeat.size()));
  constexpr std::string_view kFields = "NATS/1.0\r\nA: b\r\n\r\n";
  CHECK(reader.keep("a", kFields, "", kFields.size()));
  reader.sub.max = 1;
  CHECK_FALSE(reader.keep("a", ""));
}

}  // namespace pipit
