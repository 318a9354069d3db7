// Cancels each operation of pipit/asio.h at each of its steps. A step is a message that the operation sends or gets; a
// seeded number of turns of the io_context follows it. PIPIT_TEST_SEED gives other numbers.
#include <doctest/doctest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <random>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pipit/asio.h"
#include "pipit/service.h"
#include "tests/support/deadline.h"
#include "tests/support/temp_dir.h"

namespace asio_cancel_test {

using namespace pipit;
using namespace std::chrono_literals;

constexpr std::chrono::seconds kPatience{20};

enum class Steps : uint8_t {
  messages,
  // Turns of the io_context, ever more of them. For pulls, which a subscriber of the inboxes would keep open.
  turns,
};

class Sweep {
 public:
  // The handler of the operation that is cancelled. It keeps no value, so that it has one type.
  struct Handler {
    using executor_type = asio::io_context::executor_type;   // NOLINT: Asio's name
    using cancellation_slot_type = asio::cancellation_slot;  // NOLINT: Asio's name
    executor_type get_executor() const { return sweep->io.get_executor(); }
    cancellation_slot_type get_cancellation_slot() const { return sweep->signal_->slot(); }
    template <class T>
    void operator()(Result<T> result) const {
      const Result<void> outcome = result.ok() ? Result<void>() : result.error();
      result = Result<T>();  // a watch that has begun sends requests as long as its feed lives
      sweep->ended(outcome);
    }
    Sweep* sweep;
  };

  Sweep(bool has_threads, Steps steps) : steps_(steps), server_(make_server(has_threads)) {
    const auto note = [this](const MessageView& message) {
      // A consumer delivers to an inbox, but under the subject of the stored message.
      const bool is_delivery = message.reply.starts_with("$JS.ACK.");
      const std::string subject(is_delivery ? "_INBOX." : message.subject);
      asio::post(io, [this, subject] { saw(subject); });
    };
    spies_.push_back(*watcher_->subscribe(steps == Steps::messages ? ">" : "$JS.>", note));
    if (steps == Steps::turns) spies_.push_back(*watcher_->subscribe("*", note));
    wait<void>([&](auto then) { return watcher_->flush(kPatience, then); }).value();
  }

  // Runs the io_context until the call that `start` makes has called back.
  template <class T>
  Result<T> wait(const std::function<Result<void>(std::function<void(Result<T>)>)>& start) {
    std::optional<Result<T>> result;
    start([&](Result<T> given) {
      asio::post(io, [&, own = std::move(given)]() mutable { result.emplace(std::move(own)); });
    }).value();
    run_until([&] { return result.has_value(); });
    return std::move(*result);
  }

  // For one step after the other: calls `prepare` and `start`, cancels, and calls `check` with whether the operation was
  // cancelled. Ends when the operation has no such step.
  void run(const char* name, const std::function<void(Handler)>& start,
           const std::function<void(bool)>& check = nullptr,
           const std::function<void()>& prepare = nullptr) {
    int cancellations = 0;
    for (int step = 0; step == 0 || is_emitted_; ++step) {
      INFO(std::string(name), ", step ", step, ", seed ", seed_);
      if (prepare) prepare();
      pass_marker();
      signal_ = std::make_unique<asio::cancellation_signal>();
      result_.reset();
      is_over = is_emitted_ = false;
      steps_left_ = steps_ == Steps::messages ? step : 0;
      start(Handler{this});
      if (steps_left_ == 0) cancel_after(step * step * step / 8 + below(step + 1));
      run_until([&] { return result_.has_value(); });
      pass_marker();
      wait<StreamInfo>([&](auto then) { return js.stream("JOBS", then); }).value();
      pass_marker();
      is_after_end_ = false;
      if (!result_->ok()) {
        INFO(result_->error().text);
        REQUIRE(result_->error().cancelled);
        CHECK(result_->error().code == Errc::closed);
        ++cancellations;
      }
      if (check) check(!result_->ok());
    }
    CHECK(late_calls == 0);
    // A server on its own threads may be quicker than the first cancellation.
    if (!has_threads_) CHECK_MESSAGE(cancellations > 0, std::string(name));
  }

  // Call it in each function that the operation has got.
  void note_call() { late_calls += is_over ? 1 : 0; }

  void run_until(const std::function<bool()>& holds) {
    const test::Deadline deadline(kPatience);
    while (!holds()) {
      REQUIRE_FALSE(deadline.passed());
      io.run_one_for(100ms);
    }
  }

  asio::io_context io;
  std::atomic<bool> is_over{false};
  std::atomic<int> late_calls{0};

 private:
  std::shared_ptr<Server> make_server(bool has_threads) {
    has_threads_ = has_threads;
    Options options;
    options.dont_listen = true;
    options.reactors = 2;
    options.jetstream = {.enabled = true, .store_dir = ":memory:"};
    if (!has_threads) return *serve(io, options);
    std::shared_ptr<Server> server = *Server::create(options);
    server->start().value();
    return server;
  }

  int below(int limit) { return static_cast<int>(random_() % static_cast<uint32_t>(limit)); }

  void cancel_after(int turns) {
    if (result_) return;
    if (turns > 0) return void(asio::post(io, [this, turns] { cancel_after(turns - 1); }));
    is_emitted_ = true;
    signal_->emit(asio::cancellation_type::terminal);
  }

  void ended(Result<void> result) {
    CHECK_FALSE(result_.has_value());
    result_ = std::move(result);
    is_over = true;
    client->publish("end", "").value();
  }

  // Returns when the spy has seen all that the client has sent so far.
  void pass_marker() {
    const int before = markers_;
    client->publish("marker", "").value();
    run_until([&] { return markers_ > before; });
  }

  void saw(std::string_view subject) {
    if (subject == "marker") return void(++markers_);
    if (subject == "end") return void(is_after_end_ = true);
    if (--steps_left_ == 0) cancel_after(below(4));
    if (!is_after_end_) return;
    // Answers, events, the cleaning up, and the request of run().
    const auto allowed = {"_INBOX.",        "$JS.EVENT.", "$JS.ACK.",
                          ".STREAM.PURGE.", "INFO.JOBS",  ".CONSUMER.DELETE."};
    CHECK_MESSAGE(
        std::ranges::any_of(allowed,
                            [&](const char* part) { return subject.find(part) != subject.npos; }),
        "sent after the end: ", std::string(subject));
  }

  static uint32_t chosen_seed() {
    const char* const given = std::getenv("PIPIT_TEST_SEED");  // NOLINT: no thread sets any
    return given == nullptr ? 1 : static_cast<uint32_t>(std::stoul(given));
  }

  const Steps steps_;
  const uint32_t seed_ = chosen_seed();
  std::mt19937 random_{seed_};
  asio::executor_work_guard<asio::io_context::executor_type> work_{io.get_executor()};
  std::unique_ptr<asio::cancellation_signal> signal_;
  std::optional<Result<void>> result_ = Result<void>();
  int steps_left_ = 0, markers_ = 0;
  bool has_threads_ = false, is_emitted_ = false, is_after_end_ = false;
  const std::shared_ptr<Server> server_;
  const std::unique_ptr<Client> watcher_ = *server_->connect();
  std::vector<Subscription> spies_;

 public:
  const std::unique_ptr<Client> client = *server_->connect();
  JetStream js{*client, kPatience};
};

std::unique_ptr<Sweep> make_sweep(Steps steps = Steps::messages) {
  bool has_threads = false;
  SUBCASE("the server runs on the io_context") {}
  SUBCASE("the server has threads") { has_threads = true; }
  auto sweep = std::make_unique<Sweep>(has_threads, steps);
  const StreamConfig jobs{.name = "JOBS", .subjects = {"jobs.*"}};
  sweep->wait<StreamInfo>([&](auto then) { return sweep->js.create_stream(jobs, then); }).value();
  return sweep;
}

TEST_CASE("cancelled at each step: transfers of objects") {
  const auto own = make_sweep();
  Sweep& sweep = *own;
  JetStream& js = sweep.js;
  ObjectStore store = *sweep.wait<ObjectStore>(
      [&](auto then) { return ObjectStore::create_store(js, {.store = "files"}, then); });
  const std::string old_text = "0123456789", new_text(10, 'n');
  const auto restore = [&] {
    sweep
        .wait<ObjectInfo>(
            [&](auto then) { return store.put("a", old_text, {.chunk_size = 4}, then); })
        .value();
  };
  const auto stored = [&] {
    return sweep.wait<std::string>([&](auto then) { return store.get("a", then); });
  };
  const auto expect_messages = [&](uint64_t count) {
    sweep.run_until([&] {
      return sweep.wait<StreamInfo>([&](auto then) { return js.stream("OBJ_files", then); })
                 ->messages == count;
    });
  };
  std::atomic<bool> is_described{false};
  const auto descriptions =
      *sweep.client->subscribe("$O.files.M.*", [&](const MessageView&) { is_described = true; });
  const auto prepare = [&] {
    restore();
    is_described = false;
  };
  const auto check_put = [&](bool) {
    expect_messages(4);
    CHECK(*stored() == (is_described ? new_text : old_text));
  };
  const OnProgress progress = [&](uint64_t, uint64_t) { return sweep.note_call(), true; };
  const PutOptions put{.chunk_size = 4, .on_progress = progress};
  const GetOptions get{.on_progress = progress};
  // A function with this is destroyed by the end, too.
  const auto witness = [&] {
    return std::shared_ptr<void>(nullptr, [&](void*) { sweep.note_call(); });
  };

  sweep.run(
      "put_from",
      [&](auto handler) {
        async_put_from(
            store, "a",
            [&, left = new_text.size(), kept = witness()](std::span<char> room) mutable {
              sweep.note_call();
              const size_t count = new_text.copy(room.data(), std::min(left, room.size()));
              left -= count;
              return Result<size_t>(count);
            },
            put, handler);
      },
      check_put, prepare);
  const test::TempDir folder;
  const std::string source = folder.write("source", new_text).string();
  sweep.run(
      "put_file", [&](auto handler) { async_put_file(store, "a", source, put, handler); },
      check_put, prepare);
  sweep.run(
      "erase", [&](auto handler) { async_erase(store, "a", handler); },
      [&](bool) {
        expect_messages(is_described ? 1 : 4);
        CHECK(stored().ok() != is_described);
      },
      prepare);
  restore();
  sweep.run("get_to", [&](auto handler) {
    async_get_to(
        store, "a",
        [&, kept = witness()](std::string_view) { return sweep.note_call(), Result<void>(); }, get,
        handler);
  });
  const std::string target = (folder.path() / "target").string();
  sweep.run(
      "get_file", [&](auto handler) { async_get_file(store, "a", target, get, handler); },
      [&](bool is_cancelled) { CHECK(std::filesystem::remove(target) != is_cancelled); });
  sweep.run("list", [&](auto handler) { async_list(store, handler); });
}

TEST_CASE("cancelled at each step: requests, streams and buckets") {
  const auto own = make_sweep();
  Sweep& sweep = *own;
  JetStream& js = sweep.js;
  const auto echo = *sweep.client->subscribe(
      "echo", [&](const MessageView& asked) { (void)sweep.client->respond(asked, ""); });
  sweep.run("request",
            [&](auto handler) { async_request(*sweep.client, "echo", "", 1h, handler); });
  sweep.run("publish", [&](auto handler) { async_publish(js, "jobs.a", "", handler); });
  int streams = 0;
  sweep.run("create_or_update_stream", [&](auto handler) {
    const StreamConfig config{.name = "S" + std::to_string(++streams)};
    async_create_or_update_stream(js, config, handler);
  });
  KeyValue bucket = *sweep.wait<KeyValue>(
      [&](auto then) { return KeyValue::create_bucket(js, {.bucket = "B", .history = 3}, then); });
  sweep.run(
      "create of a deleted key", [&](auto handler) { async_create(bucket, "k", "v", handler); },
      nullptr,
      [&] { sweep.wait<uint64_t>([&](auto then) { return bucket.erase("k", 0, then); }).value(); });
  sweep.run("get", [&](auto handler) { async_get(bucket, "k", handler); });
  sweep.run("keys", [&](auto handler) { async_keys(bucket, handler); });
  sweep.run("history", [&](auto handler) { async_history(bucket, "k", handler); });
  sweep.run("watch", [&](auto handler) {
    const WatchOptions options{.on_end = [&](const Error&) { sweep.note_call(); }};
    async_watch(bucket, options, handler);
  });
}

TEST_CASE("cancelled at each step: jobs return at once, and do not count as delivered") {
  const auto own = make_sweep(Steps::turns);
  Sweep& sweep = *own;
  JetStream& js = sweep.js;
  for (int n = 0; n < 3; ++n)
    sweep.wait<PubAck>([&](auto then) { return js.publish("jobs.a", "", {}, then); }).value();
  std::string worker;
  int workers = 0;
  const auto prepare = [&] {
    worker = std::to_string(++workers);
    const ConsumerConfig config{.name = worker, .ack_wait = 1h, .max_deliver = 1};
    sweep.wait<ConsumerInfo>([&](auto then) { return js.create_consumer("JOBS", config, then); })
        .value();
  };
  const auto take = [&] {
    return *sweep.wait<Message>(
        [&](auto then) { return js.next("JOBS", worker, kPatience, then); });
  };
  const auto check = [&](bool is_cancelled) {
    for (int n = 0; is_cancelled && n < 3; ++n) CHECK(JetStream::delivery(*take())->attempt == 1);
  };
  sweep.run(
      "next", [&](auto handler) { async_next(js, "JOBS", worker, 1h, handler); }, check, prepare);
  sweep.run(
      "fetch", [&](auto handler) { async_fetch(js, "JOBS", worker, 5U, 1h, handler); }, check,
      prepare);
  Message job;
  sweep.run(
      "ack_and_wait", [&](auto handler) { async_ack_and_wait(js, *job, handler); }, nullptr,
      [&] {
        prepare();
        job = take();
      });

  Feed<Message> feed;
  sweep.run(
      "next of consume", [&](auto handler) { async_next(feed, handler); },
      [&](bool is_cancelled) {
        feed.close();
        check(is_cancelled);
      },
      [&] {
        prepare();
        feed = *sweep.wait<Feed<Message>>([&](auto then) {
          async_consume(js, "JOBS", worker, then);
          return Result<void>();
        });
        sweep.run_until([&] {
          return sweep
                     .wait<ConsumerInfo>(
                         [&](auto then) { return js.consumer("JOBS", worker, then); })
                     ->ack_pending == 3;
        });
      });
}

TEST_CASE("cancelled at each step: a drain closes at once") {
  const auto own = make_sweep();
  Sweep& sweep = *own;
  Subscription news;
  sweep.run(
      "drain",
      [&](auto handler) {
        news = *sweep.client->subscribe("news", [&](const MessageView&) { sweep.note_call(); });
        for (int n = 0; n < 3; ++n) sweep.client->publish("news", "").value();
        async_drain(news, 1h, handler);
      },
      nullptr);
  Service service;
  sweep.run(
      "drain of a service", [&](auto handler) { async_drain(service, 1h, handler); },
      [&](bool) { CHECK(service.stopped()); },
      [&] { service = *Service::create(*sweep.client, {.name = "s", .version = "1.0.0"}); });
}

}  // namespace asio_cancel_test
