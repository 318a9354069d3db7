// Proves when a watch is current while others write: not before the program has each key that was there, and not
// after entries that were written later.
#include "server/client/key_value/key_watch.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

namespace key_watch_test {

using namespace pipit;
using Texts = std::vector<std::string>;

struct Watched {
  explicit Watched(WatchOptions options = {}) : watch("$KV.B.", with(std::move(options)), add()) {}
  WatchOptions with(WatchOptions options) {
    options.on_current = [this] { told.emplace_back("--"); };
    return options;
  }
  KeyValue::OnEntry add() {
    return [this](const KeyValueEntry& entry) { told.push_back(entry.key); };
  }
  // `pending`: messages that follow it just then.
  void get(const std::string& key, uint64_t seq, uint64_t pending) {
    const std::string subject = "$KV.B." + key;
    const std::string reply =
        "$JS.ACK.KV_B.c.1." + std::to_string(seq) + ".1.1." + std::to_string(pending);
    MessageView message;
    message.subject = subject;
    message.reply = reply;
    watch.receive(message);
    watch.taken();
  }

  Texts told;
  KeyWatch watch;
};

TEST_CASE("what was written after the beginning comes after on_current") {
  Watched w;
  w.watch.begin({2, 7});
  w.get("a", 3, 3);
  w.get("b", 7, 2);
  w.get("c", 8, 1);
  w.get("d", 9, 0);
  CHECK(w.told == Texts{"a", "b", "--", "c", "d"});
}

TEST_CASE("a key that is replaced before it was read is waited for") {
  Watched w;
  w.watch.begin({3, 3});
  w.get("a", 1, 4);
  w.get("new", 4, 3);
  w.get("b", 5, 2);
  w.get("a", 6, 1);
  w.get("c", 7, 0);
  w.get("d", 8, 0);
  CHECK(w.told == Texts{"a", "new", "b", "a", "c", "--", "d"});
}

TEST_CASE("the earlier values that a second consumer delivers do not count as keys") {
  Watched w;
  w.watch.begin({3, 5});
  w.get("a", 1, 2);
  w.watch.resume();
  w.get("b", 2, 4);
  w.get("b", 3, 3);
  w.get("b", 4, 2);
  w.get("c", 5, 1);
  w.get("d", 6, 0);
  CHECK(w.told == Texts{"a", "b", "b", "b", "c", "--", "d"});
}

TEST_CASE("replaced keys are waited for although the server reports the end before them") {
  Watched w;
  constexpr uint64_t kKeys = 3;
  w.watch.begin({kKeys, kKeys});
  w.get("a", 1, 2);
  CHECK_FALSE(w.watch.reached_end());
  w.get("b", 4, 0);
  CHECK_FALSE(w.watch.reached_end());
  w.get("c", 5, 1);
  CHECK(w.watch.reached_end());
  CHECK(w.told == Texts{"a", "b", "c", "--"});
}

TEST_CASE("a key that went without a trace is not waited for") {
  Watched w;
  w.watch.begin({2, 2});
  w.get("a", 1, 1);
  for (int tries = 1; !w.watch.reached_end(); ++tries) REQUIRE(tries < 10);
  w.get("b", 3, 0);
  CHECK(w.told == Texts{"a", "--", "b"});
}

TEST_CASE("a program that reads more slowly than others write is current once it has every key") {
  Watched w;
  constexpr uint64_t kKeys = 500;
  w.watch.begin({kKeys, kKeys});
  uint64_t seq = kKeys;
  // The last key is replaced again and again, and comes late.
  for (; seq < 5 * kKeys; ++seq) w.get(std::to_string(seq % (kKeys - 1)), seq + 1, kKeys);
  CHECK(w.told.size() == seq - kKeys);
  w.get(std::to_string(kKeys - 1), ++seq, kKeys);
  while (w.told.size() < 20 * kKeys && w.told.back() != "--") w.get("0", ++seq, kKeys);
  CHECK(w.told.back() == "--");
}

TEST_CASE("of the entries of a listing each key counts once, by its last one") {
  const auto entry = [](const char* key, KeyOperation operation) {
    KeyValueEntry made;
    made.key = key;
    made.operation = operation;
    return made;
  };
  CHECK(keys_with_value({entry("a", KeyOperation::put), entry("b", KeyOperation::put),
                         entry("c", KeyOperation::erase), entry("a", KeyOperation::put),
                         entry("b", KeyOperation::purge), entry("c", KeyOperation::put)}) ==
        Texts{"a", "c"});
}

}  // namespace key_watch_test
