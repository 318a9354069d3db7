// Proves create, start, stop and destroy in every order that server.h allows: from several threads,
// inside callbacks, without start, twice; a thousand lives leave no descriptor, thread or memory
// behind, and none of them prints a word.
#include <doctest/doctest.h>
#include <fcntl.h>
#include <malloc.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <condition_variable>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <future>
#include <iterator>
#include <mutex>
#include <thread>
#include <vector>

#include "pipit_config.h"
#include "tests/server/embedded.h"
#include "tests/support/printed.h"
#include "tests/support/temp_dir.h"

namespace server_life_test {

using namespace pipit;
using namespace pipit::test;

namespace {

#if !defined(__has_feature)  // clang's way to tell of sanitizers
#define __has_feature(name) 0
#endif
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__) || \
    __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
constexpr int kLives = 50;
#else
constexpr int kLives = 1000;
#endif

size_t entries(const char* folder) {
  const std::filesystem::directory_iterator all(folder);
  return static_cast<size_t>(std::distance(begin(all), end(all)));
}
size_t open_descriptors() { return entries("/proc/self/fd"); }
size_t threads() { return entries("/proc/self/task"); }

}  // namespace

TEST_CASE("stop() by many threads at once: each returns when it is over") {
  Options options = local_options();
  options.reactors = 3;
  auto server = started(options);
  const auto port = static_cast<uint16_t>(server->client_port());
  auto client = TcpClient::dial(port);
  std::vector<std::thread> stoppers;
  for (int i = 0; i < 4; ++i)
    stoppers.emplace_back([&] {
      server->stop();
      CHECK_FALSE(TcpClient::dial(port).has_value());
    });
  for (std::thread& stopper : stoppers) stopper.join();
  server->stop();
  bool called = false;
  server->stop([&] { called = true; });
  CHECK(called);
  CHECK(server->start().error().code == Errc::closed);
  CHECK(std::string(server->start().error().where) == "Server::start");
}

TEST_CASE("stop() inside a callback returns at once; whoever asks later waits for the end") {
  Server* server = nullptr;
  std::mutex mutex;
  std::condition_variable changed;
  int calls = 0;
  bool done = false;
  Options options = local_options();
  options.debug = true;
  options.log = [&](LogLevel, std::string_view line) {
    if (line.find("connection created") == std::string_view::npos) return;
    server->stop();
    server->stop([&] {
      const std::lock_guard lock(mutex);
      done = true;
      changed.notify_all();
    });
    const std::lock_guard lock(mutex);
    ++calls;
    changed.notify_all();
  };
  auto owned = made(options);
  server = owned.get();
  REQUIRE(server->start().ok());
  auto client = TcpClient::dial(static_cast<uint16_t>(server->client_port()));
  {
    std::unique_lock lock(mutex);
    REQUIRE(changed.wait_for(lock, kPatience, [&] { return calls == 1 && done; }));
  }
  SUBCASE("stop()") { server->stop(); }
  SUBCASE("the destructor") {}
  owned.reset();
}

TEST_CASE("a server that never ran frees its port, and start() twice is an error") {
  auto server = made(local_options());
  Options again = local_options();
  again.port = server->client_port();
  CHECK(Server::create(again).error().code == Errc::address);
  SUBCASE("destroyed") { server.reset(); }
  SUBCASE("stopped") { server->stop(); }
  auto second = started(again);
  CHECK(second->start().error().code == Errc::invalid_argument);
}

#if PIPIT_JETSTREAM
TEST_CASE("a server that has stopped leaves its store to the next one") {
  const TempDir dir;
  Options options = local_options();
  options.jetstream.enabled = true;
  options.jetstream.store_dir = dir.path().string();
  const auto opens = [&options](std::string_view when) {
    const auto next = Server::create(options);
    CHECK_MESSAGE(next.ok(), when << ": " << (next.ok() ? "" : next.error().text));
  };
  SUBCASE("with threads of its own") {
    options.reactors = 2;
    auto server = started(options);
    SUBCASE("after stop()") {
      server->stop();
      opens("after stop()");
    }
    SUBCASE("in the callback of stop()") {
      std::promise<void> over;
      server->stop([&] {
        opens("in the callback");
        over.set_value();
      });
      CHECK(over.get_future().wait_for(kPatience) == std::future_status::ready);
    }
  }
  SUBCASE("that never ran") {
    auto server = made(options);
    server->stop();
    opens("after stop()");
  }
  SUBCASE("driven by the caller") {
    PollHost host(options);
    host.server->stop();
    opens("after stop()");
  }
  SUBCASE("on a host's loop") {
    UvHost host(options);
    bool over = false;
    host.server->stop([&] {
      opens("in the callback");
      over = true;
    });
    while (!over) host.run_a_little(Deadline(kPatience));
  }
}
#endif

TEST_CASE("lame duck is for servers that run") {
  auto server = made(local_options());
  bool called = false;
  server->lame_duck([&] { called = true; });
  REQUIRE(server->start().ok());
  Talk client(server->client_port());  // still accepted
  server->stop();
  server->lame_duck([&] { called = true; });
  CHECK_FALSE(called);
}

TEST_CASE("two servers of one process do not know of each other") {
  ThreadsHost first(local_options()), second(local_options());
  CHECK(first.server->id() != second.server->id());
  Talk there(first.server->client_port()), here(second.server->client_port());
  there.say("CONNECT {\"verbose\":false}\r\nSUB > 1\r\nPING\r\n");
  CHECK(there.hears(first, "PONG\r\n"));
  here.say("CONNECT {\"verbose\":false}\r\nPUB x 1\r\nx\r\nPING\r\n");
  CHECK(here.hears(second, "PONG\r\n"));
  second.server->stop();
  there.say("PING\r\n");
  CHECK(there.hears(first, "\r\n"));
  CHECK(there.heard().find("MSG") == std::string::npos);
}

TEST_CASE("a server may be destroyed by a callback on a thread of its own") {
  std::promise<void> gone;
  Options options = local_options();
  // Destroyed with the options, which the server keeps to its end.
  auto last_word = std::shared_ptr<void>(nullptr, [&](void*) { gone.set_value(); });
  std::unique_ptr<Server> server;
  options.on_event = [&server, word = std::move(last_word)](const ConnectionEvent& event) {
    if (event.kind == ConnectionEvent::Kind::connected) server.reset();
  };
  server = started(std::move(options));
  options = {};
  const auto client = TcpClient::dial(static_cast<uint16_t>(server->client_port()));
  REQUIRE(client.has_value());
  CHECK(gone.get_future().wait_for(kPatience) == std::future_status::ready);
}

TEST_CASE("a child of fork() destroys its copy and leaves the parent's alone") {
  auto server = started(local_options());
  const pid_t child = fork();
  if (child == 0) {
    server.reset();
    _exit(0);
  }
  int status = -1;
  REQUIRE(waitpid(child, &status, 0) == child);
  CHECK(status == 0);
  ThreadsHost host(local_options());
  Talk talk(server->client_port());
  CHECK(talk.hears(host, "INFO {"));
}

TEST_CASE("the program's signals are for the program") {
  const auto server = started(local_options());
  sigset_t wanted, before;
  sigemptyset(&wanted);
  sigaddset(&wanted, SIGUSR1);
  pthread_sigmask(SIG_BLOCK, &wanted, &before);
  kill(getpid(), SIGUSR1);  // would end the process on a thread that does not block it
  const timespec patience{kPatience.count(), 0};
  CHECK(sigtimedwait(&wanted, nullptr, &patience) == SIGUSR1);
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

TEST_CASE("a time limit of all the time there is never comes") {
  Options options = local_options();
  options.authorization.token = "secret";
  options.authorization.timeout_ns = options.ping_interval_ns = INT64_MAX;
  PollHost host(options);
  Talk talk(host.server->client_port());
  REQUIRE(talk.hears(host, "INFO {"));
  CHECK(host.server->timeout().count() == -1);
  talk.say("CONNECT {\"verbose\":true,\"auth_token\":\"secret\"}\r\n");
  CHECK(talk.hears(host, "+OK"));
}

TEST_CASE("a thousand lives leave no descriptor, no thread and no memory") {
  const auto live = [] {
    Options options = local_options();
    options.websocket.port = -1;
    options.websocket.no_tls = true;
    options.http_port = -1;
    SUBCASE("threads") { options.reactors = 2; }
    SUBCASE("driven by the caller") { options.reactors = 0; }
    return options;
  };
  const Options options = live();
  const auto life = [&] {
    auto server = started(options);
    auto client = TcpClient::dial(static_cast<uint16_t>(server->client_port()));
    server->stop();
  };
  for (int i = 0; i < 20; ++i) life();  // what the C library keeps for later
  const size_t descriptors = open_descriptors(), tasks = threads();
  const size_t used = mallinfo2().uordblks;
  for (int i = 0; i < kLives; ++i) life();
  CHECK(open_descriptors() == descriptors);
  // The kernel lists a thread for a moment after it was joined.
  const Deadline deadline(kPatience);
  while (threads() > tasks && !deadline.passed()) std::this_thread::yield();
  CHECK(threads() <= tasks);
  CHECK(mallinfo2().uordblks < used + 64 * 1024);
}

TEST_CASE("a thousand lives on one host's loop leave nothing on it") {
  uv_loop_t loop;
  REQUIRE(uv_loop_init(&loop) == 0);
  Options options = local_options();
  options.loop = &loop;
  const auto life = [&] {
    auto server = started(options);
    bool done = false;
    server->stop([&] { done = true; });
    uv_run(&loop, UV_RUN_DEFAULT);
    return done;
  };
  REQUIRE(life());
  const size_t descriptors = open_descriptors(), used = mallinfo2().uordblks;
  for (int i = 0; i < kLives; ++i) REQUIRE(life());
  CHECK(open_descriptors() == descriptors);
  CHECK(mallinfo2().uordblks < used + 64 * 1024);
  CHECK(uv_loop_close(&loop) == 0);
}

TEST_CASE("the library prints nothing, whatever its clients do") {
  Printed printed;
  Options options = local_options();
  options.authorization.token = "secret";
  options.websocket.port = -1;
  options.websocket.no_tls = true;
  options.http_port = -1;
  {
    ThreadsHost host(options);
    for (const char* words :
         {"CONNECT {\"auth_token\":\"wrong\"}\r\n", "CONNECT {\r\n", "nonsense\r\n"}) {
      Talk client(host.server->client_port());
      client.say(words);
      client.sees_the_end(host);
    }
    Talk websocket(host.server->websocket_port());
    websocket.say("GET / HTTP/1.1\r\n\r\n");
    websocket.sees_the_end(host);
    Talk monitor(host.server->monitor_port());
    monitor.say("BREW / HTTP/1.1\r\n\r\n");
    monitor.sees_the_end(host);
    Options taken = local_options();
    taken.port = host.server->client_port();
    (void)Server::create(taken).ok();
  }
  CHECK(printed.end() == "");
}

}  // namespace server_life_test
