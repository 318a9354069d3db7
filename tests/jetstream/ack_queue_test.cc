// Publishes that wait for the disk: first in, first out, each with its own texts.
#include "jetstream/stream/ack_queue.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

namespace ack_queue_test {

using namespace pipit::js;

TEST_CASE("entries come out in order, with their texts") {
  AckQueue queue;
  for (uint64_t i = 1; i <= 10'000; ++i) {
    PendingAck ack;
    ack.seq = i;
    const std::string reply = "_INBOX." + std::to_string(i), body(i % 7, 'x');
    queue.push(ack, {reply, i % 2 == 0 ? ",\"a\":1" : "", "s", "", body});
    // Half of them leave while others come.
    if (i % 2 == 0) {
      CHECK(queue.front().seq == i / 2);
      CHECK(queue.texts().reply == "_INBOX." + std::to_string(i / 2));
      CHECK(queue.texts().payload.size() == i / 2 % 7);
      queue.pop();
    }
  }
  for (uint64_t i = 5'001; i <= 10'000; ++i) {
    REQUIRE(!queue.empty());
    CHECK(queue.texts().reply == "_INBOX." + std::to_string(i));
    CHECK(queue.texts().extra == (i % 2 == 0 ? ",\"a\":1" : ""));
    queue.pop();
  }
  CHECK(queue.empty());
}

TEST_CASE("the texts of the first entry stay while others come") {
  AckQueue queue;
  queue.push({}, {"_INBOX.of_the_first", ",\"a\":1", "s", "", "body"});
  const AckTexts texts = queue.texts();
  for (int i = 0; i < 1'000; ++i) queue.push({}, {"_INBOX.of_another", "", "", "", "longer"});
  CHECK(texts.reply == "_INBOX.of_the_first");
  CHECK(texts.extra == ",\"a\":1");
  CHECK(texts.payload == "body");
  queue.pop();
  CHECK(queue.texts().reply == "_INBOX.of_another");
}

TEST_CASE("entries of both lists leave oldest first, and an empty queue counts no memory") {
  AckQueue queue;
  const auto push = [&queue](uint64_t seq) {
    queue.push({.seq = seq}, {"_INBOX.a", "", "", "", ""});
  };
  for (uint64_t seq = 1; seq <= 4; ++seq) push(seq);
  queue.pop();
  queue.pop();
  push(5);
  std::vector<uint64_t> seen;
  CHECK(queue.memory_bytes() >= 3 * sizeof(PendingAck));
  for (; !queue.empty(); queue.pop()) seen.push_back(queue.front().seq);
  CHECK(seen == std::vector<uint64_t>{3, 4, 5});
  CHECK(queue.memory_bytes() == 0);
}

}  // namespace ack_queue_test
