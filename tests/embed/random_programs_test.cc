// Proves that what works over a socket works in the process, in each way of running a server. A seed makes a program of bursts,
// large messages, slow callbacks, synchronous subscriptions, requests, jobs, closing, draining and an end.
// Even seeds run under a memory_limit. Each mode plays the program, and has to keep what the headers promise:
// nothing is missing, the order holds, and each completion is called once.
//
// $PIPIT_TEST_SEEDS is the number of programs, and $PIPIT_TEST_FIRST_SEED the first of them.
#include <algorithm>
#include <array>
#include <atomic>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <random>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "pipit/jetstream.h"
#include "tests/embed/host.h"
#include "tests/embed/seeds.h"
#include "tests/support/latch.h"
#include "tests/support/tcp_client.h"
#include "tests/support/temp_dir.h"

namespace random_programs_test {

using namespace pipit;
using namespace pipit::test;

// So small that each burst fills an inbox many times.
constexpr int64_t kSmallMaxPending = 256 << 10, kLargestMessage = 128 << 10;

// "3 17 xxx": the 17th message of publisher 3.
std::string numbered(size_t publisher, size_t number, size_t size = 0) {
  std::string text = std::to_string(publisher) + ' ' + std::to_string(number) + ' ';
  text.resize(std::max(size, text.size()), 'x');
  return text;
}

// Comes again while the client's queue is full.
bool publish_patiently(Client& client, std::string_view subject, std::string_view payload) {
  for (const Deadline deadline(kHostPatience); !deadline.passed();)
    if (const auto sent = client.publish(subject, payload);
        sent.ok() || sent.error().code != Errc::slow_consumer)
      return sent.ok();
  return false;
}

// Checks numbered() messages in the callbacks of one client.
class Arrivals {
 public:
  explicit Arrivals(size_t publishers) : next_(publishers) {}
  void take(std::string_view payload) {
    size_t publisher = 0, number = 0;
    const char* const end = payload.data() + payload.size();
    std::from_chars(std::from_chars(payload.data(), end, publisher).ptr + 1, end, number);
    if (number != next_.at(publisher)) ++misplaced;
    if (number < std::exchange(next_.at(publisher), number + 1)) ++reordered;
    bytes += payload.size();
    ++count;
  }

  std::atomic<size_t> count{0}, bytes{0}, misplaced{0};
  std::atomic<size_t> reordered{0};  // unlike `misplaced`, it does not count gaps

 private:
  std::vector<size_t> next_;
};

// Threads that publish numbered() messages: each third one by a client of the program, the others by a socket.
class Publishers {
 public:
  struct Plan {
    size_t publishers, each, size;
    size_t messages() const { return publishers * each; }
  };

  Publishers(Host& host, const std::string& subject, Plan plan) : host_(host) {
    for (size_t publisher = 0; publisher < plan.publishers; ++publisher) {
      if (publisher % 3 == 2) {
        start([=, client = clients_.emplace_back(host.client()).get()] {
          for (size_t n = 0; n < plan.each; ++n)
            CHECK(publish_patiently(*client, subject, numbered(publisher, n, plan.size)));
        });
        continue;
      }
      auto dialed = TcpClient::dial(static_cast<uint16_t>(host.server->client_port()));
      REQUIRE(dialed.has_value());
      start([=, socket = &sockets_.emplace_back(std::move(dialed).value())] {
        std::string text = "CONNECT {\"verbose\":false}\r\n";
        const std::string head = "PUB " + subject + ' ' + std::to_string(plan.size) + "\r\n";
        for (size_t n = 0; n < plan.each; ++n)
          text.append(head).append(numbered(publisher, n, plan.size)).append("\r\n");
        socket->send(text);
      });
    }
    go_.count_down();
  }
  ~Publishers() {
    CHECK(host_.until([this] { return ended_ == threads_.size(); }));
    for (std::thread& thread : threads_) thread.join();
  }
  Publishers(const Publishers&) = delete;
  Publishers& operator=(const Publishers&) = delete;

 private:
  void start(const std::function<void()>& publish) {
    threads_.emplace_back([this, publish] {
      go_.wait();
      publish();
      ++ended_;
    });
  }

  Host& host_;
  std::vector<std::unique_ptr<Client>> clients_;
  std::deque<TcpClient> sockets_;
  mutable Latch go_;
  mutable std::atomic<size_t> ended_{0};
  std::vector<std::thread> threads_;
};

class Program {
 public:
  Program(Mode mode, uint32_t seed)
      : ending_(static_cast<Ending>(seed % 3)),
        random_(seed),
        host_(mode, first_options(mode, seed)) {}

  void play() {
    host_.call([&] { return js_.create_stream({.name = "EVENTS"}); });
    host_.call(
        [&] { return js_.create_stream({.name = "JOBS", .retention = Retention::workqueue}); });
    host_.call([&] { return js_.create_consumer("JOBS", {.name = "worker"}); });
    std::array steps{&Program::burst,          &Program::large_messages, &Program::exchange,
                     &Program::requests,       &Program::jobs,           &Program::drain,
                     &Program::slow_callbacks, &Program::synchronous,    &Program::busy_client,
                     &Program::rolling_restart};
    for (size_t left = steps.size(); left > 0; --left) {
      std::swap(steps.at(left - 1), steps.at(between(0, left - 1)));
      (this->*steps.at(left - 1))();
    }
    end();
  }

 private:
  enum class Ending : uint8_t { destructor, stop, lame_duck };

  // A client over a socket reads while its callbacks run, and only its own limit protects it.
  Options first_options(Mode mode, uint32_t seed) const {
    Options options = host_options(store_.path().string());
    options.max_payload = kLargestMessage;
    if (seed % 2 == 0) options.memory_limit = 128 << 20;
    if (mode != Mode::socket) options.max_pending = kSmallMaxPending;
    return options;
  }
  // The standard does not say which numbers its distributions give.
  size_t between(size_t least, size_t most) { return least + random_() % (most - least + 1); }
  bool by_chance() { return between(0, 1) == 1; }
  void flush(Client& client) {
    host_.call([&] { return client.flush(kHostPatience); });
  }

  void receive(Publishers::Plan plan) {
    Arrivals arrivals(plan.publishers);
    const auto client = host_.client();
    const Subscription all = must(
        client->subscribe("burst", [&](const MessageView& each) { arrivals.take(each.payload); }));
    flush(*client);
    const Publishers publishers(host_, "burst", plan);
    CHECK(host_.until([&] { return arrivals.count == plan.messages() || client->closed(); }));
    CHECK(arrivals.count == plan.messages());
    CHECK(arrivals.bytes == plan.messages() * plan.size);
    CHECK(arrivals.misplaced == 0);
  }
  void burst() {
    INFO("a burst");
    const size_t publishers = between(8, 50);
    receive({publishers, 12'000 / publishers, between(16, 400)});
  }
  void large_messages() {
    INFO("large messages");
    receive({between(4, 24), between(2, 4), between(kLargestMessage / 4, kLargestMessage)});
  }

  // Callbacks take 0.1 to 5 ms each, and 600 ms in total: long enough to make a slow consumer.
  void slow_callbacks() {
    const std::chrono::microseconds each(by_chance() ? between(100, 500) : between(500, 5000));
    const size_t count = between(1, 50), slow_calls = static_cast<size_t>(600'000 / each.count());
    INFO("callbacks of ", each.count(), " us for ", count, " publishers");
    const Publishers::Plan plan{count, 5000 / count, between(100, 400)};
    Arrivals arrivals(plan.publishers);
    std::atomic<size_t> reports{0};
    const auto client = host_.client([&](const Error& error) {
      CHECK(error.code == Errc::slow_consumer);
      ++reports;
    });
    const Subscription all =
        must(client->subscribe("slow", by_chance() ? "group" : "", [&](const MessageView& row) {
          if (arrivals.count < slow_calls) std::this_thread::sleep_for(each);
          arrivals.take(row.payload);
        }));
    flush(*client);
    const Publishers publishers(host_, "slow", plan);
    CHECK(host_.until([&] {
      return arrivals.count + client->status().dropped == plan.messages() || client->closed();
    }));
    const size_t received = arrivals.count;
    must(client->publish("slow", numbered(0, plan.each)));
    flush(*client);
    CHECK(arrivals.count == received + 1);
    CHECK(arrivals.reordered == 0);
    CHECK((reports > 0) == (received < plan.messages()));
  }

  // A worker thread or the program's loop reads, from a queue that may be too small for the burst.
  void synchronous() {
    INFO("a synchronous subscription");
    const size_t count = between(1, 50);
    const Publishers::Plan plan{count, 4000 / count, between(16, 400)};
    const FeedLimits limits{.messages = by_chance() ? plan.messages() : between(1, 500)};
    const std::chrono::microseconds each(between(100, 5000));
    Arrivals arrivals(plan.publishers);
    const auto client = host_.client();
    SyncSubscription rows = must(client->subscribe_sync("rows", {}, limits));
    flush(*client);
    const Publishers publishers(host_, "rows", plan);
    size_t reported = 0;
    const auto read_all = [&](std::chrono::milliseconds timeout) {
      while (arrivals.count + reported < plan.messages()) {
        const auto row = rows.next(timeout);
        if (row)
          arrivals.take(row->payload);
        else if (row.error().code == Errc::slow_consumer)
          reported += std::stoul(row.error().text.substr(row.error().text.rfind(' ')));
        else
          return false;
        if (arrivals.count < 20) std::this_thread::sleep_for(each);
      }
      return true;
    };
    if (by_chance())
      host_.beside([&] { CHECK(read_all(kHostPatience)); });
    else
      CHECK(host_.until([&] { return read_all({}); }));
    flush(*client);
    CHECK(rows.dropped() == reported);
    CHECK(rows.pending() + arrivals.reordered == 0);
    if (limits.messages == plan.messages()) CHECK(reported == 0);
  }

  // One client has slow callbacks, blocking calls, a worker and a synchronous reader that answers. It drains while they are busy.
  void busy_client() {
    INFO("a busy client");
    const size_t rows = between(100, 400), asked = between(10, 60), jobs = between(2, 6),
                 size = between(16, 2500);
    const std::chrono::microseconds callback_time(between(100, 2000)),
        reader_time(between(0, 3000));
    const WorkOptions options{.concurrency = between(1, 3)};
    Arrivals slow(1), answers(1);
    std::atomic<size_t> sent_rows{0}, jobs_done{0};
    std::atomic<bool> keeps_backlog{true};
    const auto client = host_.client([](const Error& error) { FAIL_CHECK(error.text); });
    const auto peer = host_.client();
    JetStream js(*client, kHostPatience);
    const Subscription busy = must(client->subscribe("busy", [&](const MessageView& row) {
      slow.take(row.payload);
      if (!keeps_backlog) return;
      std::this_thread::sleep_for(callback_time);
      while (sent_rows < slow.count + rows)
        CHECK(client->publish("busy", numbered(0, sent_rows++)).ok());
    }));
    const Subscription worker =
        must(js.work("JOBS", "worker", options, [&](const MessageView& job) {
          CHECK(js.ack_and_wait(job).ok());
          ++jobs_done;
        }));
    const Subscription heard = must(
        peer->subscribe("answers", [&](const MessageView& each) { answers.take(each.payload); }));
    SyncSubscription requests = must(client->subscribe_sync("ask"));
    std::thread reader([&] {
      while (const auto request = requests.next(kHostPatience)) {
        std::this_thread::sleep_for(reader_time);
        (void)client->respond(**request, request->payload);
      }
    });
    host_.beside([&] {
      CHECK(client->publish("busy", numbered(0, sent_rows++)).ok());
      for (size_t n = 0; n < jobs; ++n) {
        CHECK(js.publish("JOBS", "").ok());
        CHECK(client->request("ask", "", kHostPatience).ok());
      }
    });
    CHECK(host_.until([&] { return jobs_done == jobs; }));
    host_.beside([&] {
      for (size_t n = 0; n < asked; ++n)
        CHECK(peer->publish("ask", numbered(0, n, size), "answers").ok());
      CHECK(peer->flush(kHostPatience).ok());
      keeps_backlog = false;
      CHECK(client->drain(kHostPatience).ok());
    });
    reader.join();
    CHECK(slow.count == sent_rows);
    // The client may close while the reader works on the last request.
    CHECK(host_.until([&] { return answers.count >= asked - 1; }));
    CHECK(slow.misplaced + answers.misplaced == 0);
    CHECK(host_.until([&] { return jobs_left() == 0; }));
  }

  // One of several queue members and workers drains under a steady publisher. Its callbacks stay slow until it has left the
  // group, which therefore has to happen while they are still queued.
  void rolling_restart() {
    INFO("a rolling restart");
    constexpr size_t kBacklog = 400;
    struct Member {
      std::atomic<size_t> orders{0}, jobs{0};
      std::atomic<bool> is_slow{false};
      std::unique_ptr<Client> client;
      Subscription subscription, worker;
    };
    std::atomic<size_t> orders_done{0}, jobs_done{0}, own_messages{0}, completions{0};
    std::vector<Member> members(between(2, 4));
    const WorkOptions options{.concurrency = between(1, 3)};
    const bool flushes_first = by_chance();
    const auto join = [&](Member& member) {
      member.subscription =
          must(member.client->subscribe("orders", "group", [&](const MessageView&) {
            if (member.is_slow) std::this_thread::sleep_for(std::chrono::milliseconds(20));
            ++member.orders;
            ++orders_done;
          }));
      flush(*member.client);
    };
    for (Member& member : members) {
      member.client = host_.client([](const Error& error) { FAIL_CHECK(error.text); });
      JetStream js(*member.client, kHostPatience);
      member.worker = must(js.work("JOBS", "worker", options, [&, js](const MessageView& job) {
        CHECK(JetStream::delivery(job)->attempt == 1);
        CHECK(js.ack(job).ok());
        ++member.jobs;
        ++jobs_done;
      }));
    }
    Member& leaving = members.front();
    const Subscription own =
        must(leaving.client->subscribe("own", [&](const MessageView&) { ++own_messages; }));
    SyncSubscription probe = must(leaving.client->subscribe_sync("probe"));
    join(leaving);
    leaving.is_slow = true;
    size_t orders = 0, jobs = 0;
    for (; orders < kBacklog; ++orders) must(owner_->publish("orders", ""));
    flush(*owner_);
    for (size_t n = 1; n < members.size(); ++n) join(members[n]);

    std::atomic<bool> publishes{true};
    std::thread publisher([&] {
      for (; publishes; ++jobs) {
        for (int n = 0; n < 5; ++n, ++orders) CHECK(owner_->publish("orders", "").ok());
        CHECK(js_.publish("JOBS", "").ok());
      }
    });
    CHECK(host_.until([&] { return jobs_done > 0; }));
    const auto complete = [&](const Result<void>& result) {
      CHECK(result.ok());
      ++completions;
    };
    if (flushes_first) CHECK(leaving.client->flush(kHostPatience, complete).ok());
    CHECK(leaving.client->publish("own", "").ok());
    CHECK(leaving.client->drain(kHostPatience, complete).ok());
    CHECK(host_.until([&] { return probe.next({}).error().code == Errc::closed; }));
    CHECK(leaving.orders < kBacklog);
    const size_t earlier_jobs = leaving.jobs;
    leaving.is_slow = false;
    CHECK(host_.until([&] { return completions == (flushes_first ? 2U : 1U); }));
    publishes = false;
    host_.beside([&] { publisher.join(); });
    CHECK(leaving.jobs <= earlier_jobs + options.concurrency);
    CHECK(own_messages == 1);
    CHECK(host_.until(
        [&] { return orders_done >= orders && jobs_done >= jobs && jobs_left() == 0; }));
    CHECK(orders_done == orders);
    CHECK(jobs_done == jobs);
  }

  // Two clients with full inboxes publish to each other in their callbacks.
  void exchange() {
    INFO("an exchange");
    constexpr size_t kEvery = 8;
    const Publishers::Plan plan{between(6, 12), 40 * kEvery, between(100, 300)};
    struct Side {
      Arrivals from_publishers, from_other{1};
      std::unique_ptr<Client> client = {};
      std::vector<Subscription> subscriptions = {};
    };
    std::array<Side, 2> sides{Side{Arrivals(plan.publishers)}, Side{Arrivals(plan.publishers)}};
    for (size_t i = 0; i < sides.size(); ++i) {
      Side& side = sides.at(i);
      side.client = host_.client();
      const auto pass_on = [&side, to = "side." + std::to_string(1 - i)](const MessageView& each) {
        side.from_publishers.take(each.payload);
        if (const size_t count = side.from_publishers.count; count % kEvery == 0)
          (void)side.client->publish(to, numbered(0, count / kEvery - 1));
      };
      side.subscriptions.push_back(must(side.client->subscribe("both", pass_on)));
      side.subscriptions.push_back(must(side.client->subscribe(
          "side." + std::to_string(i),
          [&side](const MessageView& each) { side.from_other.take(each.payload); })));
      flush(*side.client);
    }
    const Publishers publishers(host_, "both", plan);
    for (Side& side : sides) {
      CHECK(host_.until([&] {
        return side.from_other.count == plan.messages() / kEvery || sides[0].client->closed() ||
               sides[1].client->closed();
      }));
      CHECK(side.from_other.count == plan.messages() / kEvery);
      CHECK(side.from_other.misplaced + side.from_publishers.misplaced == 0);
    }
  }

  void requests() {
    INFO("requests");
    const size_t count = between(50, 300), unheard = between(3, 9);
    std::vector<std::atomic<int>> completions(count);
    std::atomic<size_t> completed{0}, wrong{0};
    const auto responder = host_.client(), asker = host_.client();
    const Subscription echo = must(responder->subscribe(
        "echo", [&](const MessageView& asked) { (void)responder->respond(asked, asked.payload); }));
    flush(*responder);
    const auto ask = [&] {
      for (size_t n = 0; n < count; ++n) {
        const bool is_heard = n % unheard != 0;
        const auto on_reply = [&, n, is_heard](const Result<MessageView>& reply) {
          const bool is_right = is_heard ? reply.ok() && reply->payload == numbered(0, n)
                                         : !reply.ok() && reply.error().code == Errc::no_responders;
          if (!is_right) ++wrong;
          ++completions[n];
          ++completed;
        };
        CHECK(asker->request(is_heard ? "echo" : "none", numbered(0, n), kHostPatience, on_reply)
                  .ok());
      }
    };
    by_chance() ? ask() : host_.beside(ask);
    CHECK(host_.until([&] { return completed >= count; }));
    flush(*asker);
    asker->close();
    CHECK(wrong == 0);
    CHECK(std::ranges::all_of(completions, [](const auto& calls) { return calls == 1; }));
  }

  void add_jobs(size_t count) {
    host_.beside([&] {
      for (size_t n = 0; n < count; ++n) CHECK(js_.publish("JOBS", std::to_string(n)).ok());
    });
  }
  uint64_t jobs_left() {
    return host_.call([&] { return js_.stream("JOBS"); }).messages;
  }

  // Some jobs throw at first. The last one still runs when its worker is destroyed.
  void jobs() {
    INFO("jobs");
    const size_t count = between(5, 20), throwing = between(2, 5);
    const bool closes_in_callback = by_chance();
    const WorkOptions options{.concurrency = between(1, 4)};
    add_jobs(count);
    std::vector<std::atomic<int>> done(count);
    std::atomic<size_t> begun{0}, ended{0};
    std::atomic<bool> closed{false};
    Latch closes;
    const auto client = host_.client();
    JetStream js(*client, kHostPatience);
    const auto on_job = [&](const MessageView& job) {
      const size_t n = std::stoul(std::string(job.payload));
      if (n % throwing == 1 && JetStream::delivery(job)->attempt == 1)
        throw std::runtime_error("not yet");
      if (++begun == count) {
        closes.wait();
        const auto asked = js.stream("JOBS");
        CHECK((host_.runs_server() ? !asked && asked.error().code == Errc::closed : asked.ok()));
      }
      CHECK(js.ack(job).ok());
      ++done[n];
      ++ended;
    };
    {
      Subscription worker = must(js.work("JOBS", "worker", options, on_job));
      CHECK(host_.until([&] { return begun == count; }));
      if (closes_in_callback) {
        must(client->flush(kHostPatience, [&](const Result<void>&) {
          worker.close();
          closed = true;
        }));
        CHECK(host_.until([&] { return closed.load(); }));
        CHECK_FALSE(worker);
      }
      closes.count_down();
    }
    CHECK(ended == count);
    CHECK(host_.until([&] { return ended == count; }));
    CHECK(std::ranges::all_of(done, [](const auto& times) { return times == 1; }));
    client->close();
    CHECK(host_.until([&] { return jobs_left() == 0; }));
  }

  // What a client has published reaches a subscriber after its close(), and its own subscription before its drain() ends.
  void drain() {
    INFO("closing and draining");
    const size_t count = between(100, 3000);
    Arrivals arrivals(2);
    const auto drains = host_.client(), closes = host_.client();
    const Subscription all = must(
        drains->subscribe("last", [&](const MessageView& each) { arrivals.take(each.payload); }));
    flush(*drains);
    const auto publish = [&](Client& client, size_t publisher) {
      for (size_t n = 0; n < count; ++n)
        CHECK(publish_patiently(client, "last", numbered(publisher, n)));
    };
    host_.beside([&] {
      publish(*closes, 0);
      closes->close();
    });
    CHECK(host_.until([&] { return arrivals.count == count; }));
    host_.call([&] {
      publish(*drains, 1);
      return drains->drain(kHostPatience);
    });
    CHECK(arrivals.count == 2 * count);
    CHECK(arrivals.misplaced == 0);
    CHECK(drains->closed());
  }

  // The program publishes and acknowledges, and ends at once. A thread that runs the server does not run it meanwhile.
  void end() {
    INFO("the end, number ", static_cast<int>(ending_));
    const size_t count = between(6000, 9000), taken = between(1, 5), by_own_thread = between(0, 50);
    const bool closes = by_chance() || host_.mode() == Mode::socket;
    host_.options.max_pending = Options().max_pending;
    must(host_.server->reload(host_.options));
    add_jobs(taken);
    const auto fetched =
        host_.call([&] { return js_.fetch("JOBS", "worker", taken, kHostPatience); });
    REQUIRE(fetched.size() == taken);
    for (size_t n = 0; n < by_own_thread; ++n) must(owner_->publish("EVENTS", numbered(0, n)));
    std::thread([&] {
      for (size_t n = by_own_thread; n < count; ++n)
        CHECK(owner_->publish("EVENTS", numbered(0, n)).ok());
      for (const Message& job : fetched) CHECK(js_.ack(*job).ok());
      if (closes) owner_->close();
    }).join();
    if (ending_ == Ending::lame_duck) {
      const auto is_empty = std::make_shared<std::atomic<bool>>(false);
      host_.server->lame_duck([is_empty] { *is_empty = true; });
      CHECK(host_.until([&] { return is_empty->load(); }));
    }
    if (ending_ != Ending::destructor) host_.stop();
    host_.server.reset();
    check_store(count);
  }
  void check_store(size_t events) const {
    const Host next(Mode::one_reactor, host_options(store_.path().string()));
    const auto client = next.client();
    JetStream js(*client, kHostPatience);
    CHECK(must(js.stream("JOBS")).messages == 0);
    const uint64_t stored = must(js.stream("EVENTS")).messages;
    CHECK(stored == events);
    for (uint64_t seq = 1; seq <= stored; seq += stored / 16 + 1)
      CHECK(must(js.message("EVENTS", seq)).payload == numbered(0, static_cast<size_t>(seq - 1)));
  }

  const Ending ending_;
  std::mt19937 random_;
  const TempDir store_;
  Host host_;
  const std::unique_ptr<Client> owner_ = host_.client();
  JetStream js_{*owner_, kHostPatience};
};

void play_all(Mode mode) {
  for_each_seed(3, [mode](uint32_t seed) { Program(mode, seed).play(); });
}

TEST_CASE("random programs over a socket") { play_all(Mode::socket); }
TEST_CASE("random programs on one reactor") { play_all(Mode::one_reactor); }
TEST_CASE("random programs on two reactors") { play_all(Mode::two_reactors); }
TEST_CASE("random programs under poll()") { play_all(Mode::poll); }
TEST_CASE("random programs on a libuv loop") { play_all(Mode::libuv); }
#ifdef PIPIT_TEST_ASIO
TEST_CASE("random programs on Asio") { play_all(Mode::asio); }
#endif

}  // namespace random_programs_test
