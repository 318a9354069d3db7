// Proves the mailbox: order per pair and across senders, who is congested, one wake per sleeper, and
// that sender and sleeper never miss each other. The threaded cases are for TSan as much as for
// their checks; they end when every item has arrived, however long that takes.
#include "server/threads/mailbox.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <condition_variable>
#include <cstring>
#include <functional>
#include <initializer_list>
#include <mutex>
#include <thread>

#include "server/crypto/identity.h"

namespace mailbox_test {

using namespace pipit;

namespace {

MailItem item_of(uint16_t from, uint64_t number) {
  MailItem item;
  item.kind = MailItem::Kind::plain;
  item.origin = {number, 0, from};
  return item;
}

// Mailboxes of one thread: what a test of the order needs.
struct Office {
  explicit Office(uint32_t count) : wakes(count, 0) {
    for (uint32_t i = 0; i < count; ++i)
      boxes.push_back(
          std::make_unique<Mailbox>(static_cast<uint16_t>(i), count, [this, i] { ++wakes[i]; }));
    std::vector<Mailbox*> all;
    for (auto& box : boxes) all.push_back(box.get());
    for (auto& box : boxes) box->connect(all);
  }
  Mailbox& operator[](size_t i) { return *boxes[i]; }

  // Numbers of what `box` receives now, in order.
  std::vector<uint64_t> drain(size_t box) {
    std::vector<uint64_t> numbers;
    boxes[box]->drain([&](MailItem& item) { numbers.push_back(item.origin.cid); });
    return numbers;
  }

  std::vector<int> wakes;
  std::vector<std::unique_ptr<Mailbox>> boxes;
};

// What a thread sleeps on: as uv_async_t, a wake before the sleep is not lost.
class Bell {
 public:
  void ring() {
    const std::lock_guard lock(mutex_);
    rung_ = true;
    changed_.notify_one();
  }
  void wait() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return rung_; });
    rung_ = false;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  bool rung_ = false;
};

}  // namespace

TEST_CASE("what is sent is seen after publish(), in order") {
  Office office(2);
  for (uint64_t n = 0; n < 10; ++n) office[0].send(1, item_of(0, n));
  CHECK(office.drain(1).empty());
  office[0].publish();
  CHECK(office.drain(1) == std::vector<uint64_t>{0, 1, 2, 3, 4, 5, 6, 7, 8, 9});
  CHECK(office.drain(1).empty());
}

TEST_CASE("a sender is congested while a target has more than enough to take") {
  Office office(3);
  for (uint64_t n = 0; n < 1024; ++n) office[0].send(1, item_of(0, n));
  CHECK_FALSE(office[0].congested());
  office[0].send(1, item_of(0, 1024));
  CHECK(office[0].congested());
  office[0].publish();
  CHECK(office[0].congested());
  // Nothing is held back, neither for that one nor for others.
  office[0].send(2, item_of(0, 7));
  office[0].publish();
  CHECK(office.drain(2) == std::vector<uint64_t>{7});
  const std::vector<uint64_t> got = office.drain(1);
  REQUIRE(got.size() == 1025);
  for (uint64_t n = 0; n < got.size(); ++n) REQUIRE(got[n] == n);
  office[0].publish();
  CHECK_FALSE(office[0].congested());
}

TEST_CASE("a congested sender that sleeps is woken when there is room") {
  Office office(2);
  for (uint64_t n = 0; n < 2000; ++n) office[0].send(1, item_of(0, n));
  office[0].publish();
  REQUIRE(office[0].prepare_sleep());
  CHECK(office.drain(1).size() == 2000);
  CHECK(office.wakes[0] == 1);
  CHECK(office[0].congested());  // until it looks
  office[0].woke();
  CHECK_FALSE(office[0].prepare_sleep());
  office[0].publish();
  CHECK_FALSE(office[0].congested());
  CHECK(office[0].prepare_sleep());
}

TEST_CASE("what several senders have published comes in the order in which they did") {
  Office office(4);
  const auto publish = [&](uint16_t from, std::initializer_list<uint64_t> numbers) {
    for (const uint64_t n : numbers) office[from].send(1, item_of(from, n));
    office[from].publish();
  };
  publish(2, {1, 2});
  publish(3, {3});
  publish(0, {4, 5, 6});
  publish(3, {7, 8});
  publish(2, {9});
  publish(0, {10});
  CHECK(office.drain(1) == std::vector<uint64_t>{1, 2, 3, 4, 5, 6, 7, 8, 9, 10});
}

TEST_CASE("who is woken first finds nothing that the others cannot see yet") {
  // The mailbox of target 1 runs inside the wake, while the sender still has others to wake.
  std::vector<uint64_t> second;
  std::vector<std::unique_ptr<Mailbox>> boxes;
  const auto on_wake = [&] {
    boxes[1]->drain([&](MailItem& item) { boxes[1]->send(2, item_of(1, item.origin.cid + 1)); });
    boxes[1]->publish();
    boxes[2]->drain([&](MailItem& item) { second.push_back(item.origin.cid); });
  };
  boxes.push_back(std::make_unique<Mailbox>(0, 3, [] {}));
  boxes.push_back(std::make_unique<Mailbox>(1, 3, on_wake));
  boxes.push_back(std::make_unique<Mailbox>(2, 3, [] {}));
  for (auto& box : boxes) box->connect({boxes[0].get(), boxes[1].get(), boxes[2].get()});
  REQUIRE(boxes[1]->prepare_sleep());
  boxes[0]->send(1, item_of(0, 1));
  boxes[0]->send(2, item_of(0, 1));
  boxes[0]->publish();
  CHECK(second == std::vector<uint64_t>{1, 2});
}

TEST_CASE("much that is sent is shown at the end of a message, to all at once") {
  Office office(3);
  for (uint64_t n = 0; n < 600; ++n) office[0].send(1, item_of(0, n));
  office[0].send(2, item_of(0, 7));
  CHECK(office.drain(1).empty());
  office[0].end_message();
  CHECK(office.drain(2) == std::vector<uint64_t>{7});
  CHECK(office.drain(1).size() == 600);
  office[0].send(2, item_of(0, 8));
  office[0].end_message();
  CHECK(office.drain(2).empty());
}

TEST_CASE("a busy sender cannot keep a receiver in drain() for ever") {
  Office office(2);
  office[0].send(1, item_of(0, 0));
  office[0].publish();
  size_t handled = 0;
  office[1].drain([&](MailItem&) {
    ++handled;
    // As fast as the receiver takes them.
    office[0].send(1, item_of(0, handled));
    office[0].publish();
  });
  CHECK(handled == 1);
}

TEST_CASE("handling an item may send") {
  Office office(2);
  office[0].send(1, item_of(0, 1));
  office[0].publish();
  office[1].drain([&](MailItem& item) { office[1].send(0, item_of(1, item.origin.cid + 1)); });
  office[1].publish();
  CHECK(office.drain(0) == std::vector<uint64_t>{2});
}

TEST_CASE("an item's references are given back when it was handled") {
  net::SlabPool pool;
  net::SlabRef slab = pool.make();
  Office office(2);
  for (int i = 0; i < 3; ++i) {
    MailItem item = item_of(0, 1);
    item.slab = slab.share();
    office[0].send(1, std::move(item));
  }
  office[0].publish();
  CHECK_FALSE(slab.unique());
  CHECK(office.drain(1).size() == 3);
  CHECK(slab.unique());
}

TEST_CASE("a batch takes one reference to a slab and to a match for each target") {
  const net::SlabRef slab = net::make_slab(1);
  const router::MatchResult match;
  Office office(3);
  for (uint16_t target = 1; target <= 2; ++target)
    for (int i = 0; i < 100; ++i) office[0].send(target, {}, slab, match);
  office[0].publish();
  CHECK(slab.get()->refs.load() == 3);
  CHECK(match.refs.load() == 3);
  CHECK(office.drain(1).size() == 100);
  CHECK(office.drain(2).size() == 100);
  CHECK(slab.unique());
  CHECK(match.refs.load() == 1);
}

TEST_CASE("slab and match of each item live until it is handled, or the mailbox is destroyed") {
  const std::array<net::SlabRef, 3> slabs{net::make_slab(1), net::make_slab(1), {}};
  const std::vector<router::MatchResult> matches(300);
  uint64_t unowned = 0, handled = 0;
  for (uint64_t seed = 1; seed <= 20; ++seed) {
    Random random(seed);
    const auto draw = [&random](size_t count) {
      return static_cast<uint16_t>(random.below(count));
    };
    const auto draw_target = [&draw] { return static_cast<uint16_t>(1 + draw(2)); };
    Office office(3);
    for (int step = 0; step < 2000; ++step) {
      office[0].send(draw_target(), {}, slabs[draw(3)], matches[draw(seed % 2 == 0 ? 4 : 300)]);
      if (draw(10) == 0) office[0].send(draw_target(), MailItem());
      if (draw(50) == 0) office[0].publish();
      if (draw(20) != 0) continue;
      office[draw_target()].drain([&](const MailItem& item) {
        ++handled;
        unowned += (item.slab && item.slab.unique()) || (item.match && item.match->refs == 1);
      });
      office[0].free_spares();
    }
  }
  CHECK(handled > 30'000);
  CHECK(unowned == 0);
  CHECK(slabs[0].unique());
  CHECK(slabs[1].unique());
  for (const router::MatchResult& match : matches) REQUIRE(match.refs.load() == 1);
}

TEST_CASE("a queue returns its memory once its items are taken, and works on") {
  Office office(2);
  for (const size_t count : {1U, 31U, 32U, 1000U, 5U}) {
    CHECK_FALSE(office[0].has_spares());
    for (size_t n = 0; n < count; ++n) office[0].send(1, item_of(0, n));
    office[0].publish();
    office[0].free_spares();
    CHECK(office[0].has_spares());
    CHECK(office.drain(1).size() == count);
    CHECK_FALSE(office[1].has_mail());
    office[0].free_spares();
  }
}

TEST_CASE("only a sleeper is woken, and once") {
  Office office(3);
  office[0].send(1, item_of(0, 1));
  office[0].publish();
  CHECK(office.wakes[1] == 0);
  CHECK_FALSE(office[1].prepare_sleep());  // there is mail
  CHECK(office.drain(1).size() == 1);
  REQUIRE(office[1].prepare_sleep());
  for (uint64_t n = 0; n < 100; ++n) office[0].send(1, item_of(0, n));
  CHECK(office.wakes[1] == 0);
  office[0].publish();
  CHECK(office.wakes[1] == 1);
  office[2].send(1, item_of(2, 1));
  office[2].publish();
  office[0].send(1, item_of(0, 100));
  office[0].publish();
  CHECK(office.wakes[1] == 1);
  office[1].woke();
  CHECK(office.drain(1).size() == 102);
  office[0].publish();
  CHECK(office.wakes == std::vector<int>{0, 1, 0});
}

TEST_CASE("a task wakes and keeps its receiver from sleeping; what it posts runs the next time") {
  Office office(1);
  std::vector<int> ran;
  const auto run_posted = [&] {
    for (const auto& task : office[0].take_posted()) task();
  };
  office[0].post([&] {
    ran.push_back(1);
    office[0].post([&] { ran.push_back(3); });
  });
  office[0].post([&] { ran.push_back(2); });
  CHECK(office.wakes[0] == 2);
  CHECK_FALSE(office[0].prepare_sleep());
  run_posted();
  CHECK(ran == std::vector<int>{1, 2});
  CHECK_FALSE(office[0].prepare_sleep());
  run_posted();
  CHECK(ran == std::vector<int>{1, 2, 3});
  CHECK(office[0].prepare_sleep());
}

TEST_CASE("two threads that answer each other never both sleep") {
  constexpr uint64_t kRounds = 20'000;
  std::array<Bell, 2> bells;
  std::vector<std::unique_ptr<Mailbox>> boxes;
  for (uint16_t i = 0; i < 2; ++i)
    boxes.push_back(std::make_unique<Mailbox>(i, 2U, [&bells, i] { bells[i].ring(); }));
  for (auto& box : boxes) box->connect({boxes[0].get(), boxes[1].get()});

  // Each waits for the other's number and sends the next: with a lost wake this never ends.
  const auto run = [&](uint16_t self) {
    Mailbox& box = *boxes[self];
    const auto other = static_cast<uint16_t>(1 - self);
    uint64_t next = self;  // of mine: 0, 2, 4 or 1, 3, 5
    bool wrong = false;
    if (self == 0) {
      box.send(other, item_of(self, next));
      box.publish();
      next += 2;
    }
    uint64_t expected = other;
    while (expected < 2 * kRounds) {
      box.drain([&](MailItem& item) {
        wrong = wrong || item.origin.cid != expected;
        expected += 2;
        if (next < 2 * kRounds) box.send(other, item_of(self, next));
        next += 2;
      });
      box.publish();
      if (expected < 2 * kRounds && box.prepare_sleep()) {
        bells[self].wait();
        box.woke();
      }
    }
    return wrong;
  };
  bool wrong = false;
  std::thread peer([&] { wrong = run(1); });
  CHECK_FALSE(run(0));
  peer.join();
  CHECK_FALSE(wrong);
}

TEST_CASE("three threads, bursts that congest: all arrive, in order, each once") {
  constexpr uint16_t kThreads = 3;
  constexpr uint64_t kEach = 30'000;  // from every one to every other
  std::array<Bell, kThreads> bells;
  std::vector<std::unique_ptr<Mailbox>> boxes;
  for (uint16_t i = 0; i < kThreads; ++i)
    boxes.push_back(std::make_unique<Mailbox>(i, kThreads, [&bells, i] { bells[i].ring(); }));
  for (auto& box : boxes) box->connect({boxes[0].get(), boxes[1].get(), boxes[2].get()});

  std::array<uint64_t, kThreads> out_of_order{}, posted{};
  const auto run = [&](uint16_t self) {
    Mailbox& box = *boxes[self];
    Random random(self + 1U);
    std::array<uint64_t, kThreads> sent{}, expected{};
    expected[self] = sent[self] = kEach;
    const auto open = [&](const std::array<uint64_t, kThreads>& counts) {
      for (const uint64_t n : counts)
        if (n < kEach) return true;
      return false;
    };
    while (open(sent) || open(expected) || box.congested()) {
      for (const auto& task : box.take_posted()) task();
      box.drain([&](MailItem& item) {
        if (item.origin.cid != expected[item.origin.reactor]++) ++out_of_order[self];
      });
      // A reactor stops parsing while it is congested.
      if (!box.congested() && open(sent)) {
        const auto target = static_cast<uint16_t>(random.below(kThreads));
        const uint64_t burst = random.below(20) == 0 ? 3000 : random.below(10);
        for (uint64_t n = 0; n < burst && sent[target] < kEach; ++n)
          box.send(target, item_of(self, sent[target]++));
        if (random.below(50) == 0) boxes[target]->post([&posted, target] { ++posted[target]; });
      }
      box.publish();
      if (box.congested() || open(sent)) {
        std::this_thread::yield();
      } else if (open(expected) && box.prepare_sleep()) {
        bells[self].wait();
        box.woke();
      }
    }
  };
  std::thread first([&] { run(1); });
  std::thread second([&] { run(2); });
  run(0);
  first.join();
  second.join();
  CHECK(out_of_order == std::array<uint64_t, kThreads>{});
  for (const uint64_t n : posted) CHECK(n > 0);
}

TEST_CASE("four threads: who takes an item has taken before what its sender had seen") {
  constexpr uint16_t kThreads = 4;
  constexpr uint32_t kEach = 30'000;  // from every one to all others
  std::array<Bell, kThreads> bells;
  std::vector<std::unique_ptr<Mailbox>> boxes;
  std::vector<Mailbox*> all;
  for (uint16_t i = 0; i < kThreads; ++i) {
    boxes.push_back(std::make_unique<Mailbox>(i, kThreads, [&bells, i] { bells[i].ring(); }));
    all.push_back(boxes.back().get());
  }
  for (Mailbox* box : all) box->connect(all);

  std::array<uint64_t, kThreads> missed{};
  const auto run = [&](uint16_t self) {
    Mailbox& box = *all[self];
    std::array<uint32_t, kThreads> seen{};  // how many by each, our own included
    const auto tell_all = [&] {
      ++seen[self];
      for (uint16_t target = 0; target < kThreads; ++target) {
        if (target == self) continue;
        MailItem item = item_of(self, seen[0]);
        item.slice = seen[1];
        item.group = seen[2];
        item.member = seen[3];
        box.send(target, std::move(item));
      }
      box.end_message();
    };
    const auto take = [&](const MailItem& item) {
      const uint16_t from = item.origin.reactor;
      const std::array<uint64_t, kThreads> known{item.origin.cid, item.slice, item.group,
                                                 item.member};
      ++seen[from];
      for (uint16_t i = 0; i < kThreads; ++i) missed[self] += seen[i] < known[i];
      // An answer in the middle, as when a subscriber is flushed early.
      if (seen[from] % 16 == 0 && seen[self] < kEach) {
        tell_all();
        box.publish();
      }
    };
    while (seen != std::array<uint32_t, kThreads>{kEach, kEach, kEach, kEach}) {
      box.drain(take);
      for (int n = 0; n < 3 && seen[self] < kEach && !box.congested(); ++n) tell_all();
      box.publish();
      if ((seen[self] == kEach || box.congested()) && box.prepare_sleep()) {
        if (seen != std::array<uint32_t, kThreads>{kEach, kEach, kEach, kEach}) bells[self].wait();
        box.woke();
      }
    }
  };
  std::vector<std::thread> others;
  for (uint16_t i = 1; i < kThreads; ++i) others.emplace_back(run, i);
  run(0);
  for (std::thread& other : others) other.join();
  CHECK(missed == std::array<uint64_t, kThreads>{});
}

TEST_CASE("2, 3 and 64 threads keep the order while queues are made, emptied and freed") {
  for (const uint32_t threads : {2U, 3U, 64U}) {
    const uint32_t each = 60'000 / (threads * threads);  // from every thread to all others
    std::vector<Bell> bells(threads);
    std::vector<std::unique_ptr<Mailbox>> boxes;
    std::vector<Mailbox*> all;
    for (uint32_t i = 0; i < threads; ++i) {
      boxes.push_back(std::make_unique<Mailbox>(static_cast<uint16_t>(i), threads,
                                                [&bells, i] { bells[i].ring(); }));
      all.push_back(boxes.back().get());
    }
    for (Mailbox* box : all) box->connect(all);

    std::atomic<uint64_t> missed{0};
    const auto run = [&](uint16_t self) {
      Mailbox& box = *all[self];
      const std::vector<uint32_t> everything(threads, each);
      std::vector<uint32_t> seen(threads), known(threads);  // messages, by their sender
      const uint32_t bytes = threads * uint32_t{sizeof(uint32_t)};
      while (true) {
        box.drain([&](const MailItem& item) {
          seen[item.origin.reactor] += item.tries;
          std::memcpy(known.data(), item.slab.bytes(), bytes);
          if (!item.match->empty() || !std::ranges::equal(known, seen, std::less_equal())) ++missed;
        });
        box.free_spares();
        if (seen[self] < each && !box.congested()) {
          const net::SlabRef slab = net::make_slab(bytes);
          const router::MatchRef match(new router::MatchResult);
          std::memcpy(slab.bytes(), seen.data(), bytes);
          ++seen[self];
          for (uint32_t n = 0; n < 2 * threads; ++n) {
            if (n / 2 == self) continue;
            // Two items for each target: the first borrows its references, and the second counts.
            MailItem& item = box.send(static_cast<uint16_t>(n / 2), {}, slab, *match);
            item.origin.reactor = self;
            item.tries = n % 2;
          }
        }
        box.publish();
        if (seen == everything) return;
        if ((seen[self] == each || box.congested()) && box.prepare_sleep()) {
          bells[self].wait();
          box.woke();
        }
      }
    };
    std::vector<std::thread> running;
    for (uint32_t i = 0; i < threads; ++i) running.emplace_back(run, static_cast<uint16_t>(i));
    for (std::thread& thread : running) thread.join();
    CHECK(missed.load() == 0);
  }
}

TEST_CASE("a task that was taken is run, however close behind it the mailbox closes") {
  int taken = 0, run = 0;
  for (int round = 0; round < 500; ++round) {
    Mailbox box(0, 1, [] {});
    std::atomic<bool> begun{false};
    std::thread other([&] {
      while (begun = true, box.post([&run] { ++run; })) ++taken;
    });
    while (!begun) std::this_thread::yield();
    box.close();
    other.join();
  }
  CHECK(run == taken);
}

}  // namespace mailbox_test
