// Proves the order in which a server calls its parts, that it runs with any single part, and that it names a missing part.
#include <doctest/doctest.h>
#include <uv.h>

#include <algorithm>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "pipit/jetstream.h"
#include "pipit/parts.h"
#include "server/parts/built_parts.h"
#include "server/server_part.h"
#include "tests/server/embedded.h"
#include "tests/support/temp_dir.h"

namespace parts_test {

using namespace pipit;
using namespace pipit::test;

// The lines of a server's log.
class LogLines {
 public:
  void listen_to(Options& options) {
    options.log = [this](LogLevel, std::string_view line) {
      const std::lock_guard lock(mutex_);
      lines_.emplace_back(line);
    };
  }
  // The rest of each line that begins with `prefix`, joined by blanks. Forgets all lines.
  std::string take(std::string_view prefix) {
    const std::lock_guard lock(mutex_);
    std::string all;
    for (const std::string& line : std::exchange(lines_, {}))
      if (line.starts_with(prefix)) all += (all.empty() ? "" : " ") + line.substr(prefix.size());
    return all;
  }

 private:
  std::mutex mutex_;
  std::vector<std::string> lines_;
};

constexpr const char* kCalled = "called: ";

// Logs each call. It fails in the step that has the name of the server, and refuses a reload with tags.
class RecordingPart final : public ServerPart {
 public:
  explicit RecordingPart(PartContext& context) : broker_(context.broker) {}
  ~RecordingPart() override { note("destructor"); }

  Result<void> start(StartStep step) override {
    constexpr const char* kSteps[] = {"before_ports",   "before_reactors", "storage", "services",
                                      "before_threads", "running",         "ready"};
    const std::string name = kSteps[static_cast<size_t>(step)];
    note(name);
    if (name == broker_.options.server_name)
      return Error{Errc::io, 0, "part", name + " has failed"};
    return {};
  }
  void stop(StopStep step) override {
    constexpr const char* kSteps[] = {"lame_duck",    "ports", "services_end", "links",
                                      "storage_ends", "ended", "destroy"};
    note(kSteps[static_cast<size_t>(step)]);
  }
  void close_clients(const Done& done) override { later("close_clients", done); }
  Result<void> check_reload(const Options& options) override {
    note("check_reload");
    if (options.server_tags.empty()) return {};
    return Error{Errc::invalid_argument, 0, "part", "no tags"};
  }
  void prepare_reload(const Options&) override { note("prepare_reload"); }
  void take_settings() override { note("take_settings"); }
  void finish_reload(const Settings&, const Done& done) override { later("finish_reload", done); }

 private:
  void note(const std::string& call) const { broker_.log.line(LogLevel::warning, kCalled + call); }
  // The server has to wait for `done`.
  void later(const std::string& call, const Done& done) {
    broker_.reactors[0]->mailbox().post([this, call, done] {
      note(call);
      done();
    });
  }

  Broker& broker_;
};
constexpr PartType kRecording{PartId::presence, &make_part<RecordingPart>};

std::unique_ptr<Server> started_with(Options options, const PartList& parts) {
  auto server = Server::create_with(std::move(options), parts);
  REQUIRE_MESSAGE(server.ok(), server.error().text);
  REQUIRE(server->start().ok());
  return std::move(server).value();
}

Options options_of(const std::string& config) {
  auto options = parse_options("listen: \"127.0.0.1:-1\"\n" + config);
  REQUIRE_MESSAGE(options.ok(), options.error().text);
  return std::move(options).value();
}

TEST_CASE("parts: the order of start, reload and stop") {
  LogLines log;
  Options options = local_options();
  options.reactors = 2;
  log.listen_to(options);
  auto server = Server::create_with(options, {&kRecording, &kRecording}).value();
  CHECK(log.take(kCalled) == "before_ports before_reactors storage services");
  REQUIRE(server->start().ok());
  CHECK(log.take(kCalled) == "before_threads running ready");

  std::promise<void> reloaded, empty;
  REQUIRE(server->reload(options, [&] { reloaded.set_value(); }).ok());
  reloaded.get_future().wait();
  CHECK(log.take(kCalled) == "check_reload prepare_reload take_settings finish_reload");
  options.server_tags = {"refused"};
  CHECK(server->reload(options).error().text == "no tags");
  CHECK(log.take(kCalled) == "check_reload");

  server->lame_duck([&] { empty.set_value(); });
  empty.get_future().wait();
  server->stop();
  CHECK(log.take(kCalled) == "lame_duck ports services_end links close_clients storage_ends ended");
  server.reset();
  CHECK(log.take(kCalled) == "destroy destructor");
}

TEST_CASE("parts: an error of a part ends the start") {
  LogLines log;
  Options options = local_options();
  log.listen_to(options);
  std::string reached;
  for (const std::string step : {"before_ports", "before_reactors", "storage", "services"}) {
    options.server_name = step;
    reached += step + ' ';
    CHECK(Server::create_with(options, {&kRecording}).error().text == step + " has failed");
    CHECK(log.take(kCalled) == reached + "destroy destructor");
  }
  options.server_name = "before_threads";
  CHECK(Server::create_with(options, {&kRecording})->start().error().code == Errc::io);
  CHECK(log.take(kCalled) ==
        reached + "before_threads ports services_end links storage_ends ended destroy destructor");
}

TEST_CASE("parts: a server is destroyed while nobody runs its loop") {
  uv_loop_t loop;
  REQUIRE(uv_loop_init(&loop) == 0);
  LogLines log;
  Options options = local_options();
  options.loop = &loop;
  log.listen_to(options);
  auto server = started_with(options, {&kRecording});
  log.take(kCalled);
  server.reset();
  // The mailbox runs the first task of the stop as it closes.
  CHECK(log.take(kCalled) == "ports links storage_ends ports destroy destructor");
  uv_run(&loop, UV_RUN_DEFAULT);
  CHECK(uv_loop_close(&loop) == 0);
}

struct Need {
  const PartType* part;
  std::string config;
};

std::vector<Need> needs(const TempDir& folder) {
  const std::string jetstream = "jetstream { store_dir: \":memory:\" }\n";
  const std::string remote = "leafnodes { remotes: [{ url: \"nats://127.0.0.1:1\", disabled: true";
  const std::string web = "websocket { listen: \"127.0.0.1:-1\", no_tls: true, ";
  std::vector<Need> all = {
      {parts::jetstream(), jetstream},
      {parts::mqtt(), jetstream + "server_name: a\nmqtt { listen: \"127.0.0.1:-1\" }"},
      {parts::history(), jetstream + "history: [CHAT]"},
      {parts::presence(), "presence: [\"room.>\"]"},
      {parts::http(), web + "http_api: true }"},
      {parts::http(), web + "files: \"" + folder.path().generic_string() + "\" }"},
      {parts::tokens(), "authorization { openid { issuer: a, audience: b, secret: \"" +
                            std::string(32, 's') + "\" } }"},
      {parts::fronts(), jetstream + "server_name: a\n" + remote + ", rooms: true }] }"},
      {parts::monitor(), "http: \"127.0.0.1:-1\""},
      {parts::monitor(), "accounts { SYS {} }\nsystem_account: SYS"},
      {parts::outbox(), jetstream + remote + ", outbox { subjects: [\"up.>\"] } }] }"},
      {parts::leaf(), "leafnodes { listen: \"127.0.0.1:-1\" }"},
      {parts::leaf(), remote + " }] }"}};
  std::erase_if(all, [](const Need& need) { return need.part->make == nullptr; });
  return all;
}

TEST_CASE("parts: options need their part, and no other one") {
  const TempDir folder;
  const auto core = started_with(local_options(), {});
  for (const Need& need : needs(folder)) {
    CAPTURE(need.config);
    const std::string sentence = "needs the part " + std::string(name_of(need.part->id));
    const Options options = options_of(need.config);
    for (const Error& error :
         {Server::create_with(options, {}).error(), core->reload(options).error()}) {
      CHECK(error.code == Errc::not_built);
      CHECK_MESSAGE(error.text.find(sentence) != std::string::npos, error.text);
    }

    const auto server = started_with(options, {need.part});
    auto client = server->connect().value();
    const auto echo = client->subscribe("echo", "", [&](const MessageView& message) {
      (void)client->publish(message.reply, message.payload);
    });
    CHECK(client->request("echo", "hello", kPatience).value()->payload == "hello");
    CHECK(server->reload(options).ok());
    CHECK(server->leafnodes(kPatience).ok());
  }
  CHECK(core->outboxes().empty());
  CHECK(core->monitor_port() == 0);
  CHECK(Server::create_with({}, {nullptr}).error().code == Errc::invalid_argument);
}

TEST_CASE("parts: a stream is not declared in silence without JetStream") {
  const auto made = Server::create_with(
      options_of("accounts { A { jetstream { streams: [{ name: S }] } } }"), {});
  CHECK(made.error().code == Errc::not_built);
}

TEST_CASE("parts: the core traces messages without the system account") {
  const auto server = started_with(local_options(), {});
  struct {
    void run_a_little(Deadline) {}
  } host;
  Talk talk(server->client_port());
  talk.say(
      "CONNECT {\"headers\":true}\r\nSUB trace 1\r\nHPUB a 36 36\r\n"
      "NATS/1.0\r\nNats-Trace-Dest: trace\r\n\r\n\r\n");
  CHECK(talk.hears(host, "{\"server\":{\"name\":"));
}

TEST_CASE("parts: the streams of a missing part stay as they are, and the log names them") {
  const TempDir folder;
  const std::string store = "jetstream { store_dir: \"" + folder.path().generic_string() + "\" }\n";
  const auto outbox_info = [](Server& server) {
    auto client = server.connect().value();
    return JetStream(*client, kPatience).stream("OUT");
  };
  const Options with_outbox =
      options_of(store +
                 "leafnodes { remotes: [{ url: \"nats://127.0.0.1:1\", disabled: true, "
                 "outbox { stream: OUT, subjects: [\"up.>\"] } }] }");
  REQUIRE(outbox_info(*started_with(with_outbox, {parts::outbox()})).ok());

  LogLines log;
  Options options = options_of(store);
  log.listen_to(options);
  CHECK(outbox_info(*started_with(options, {parts::jetstream()})).value().config.subjects ==
        std::vector<std::string>{"up.>"});
  CHECK(log.take("The stream ") ==
        "\"OUT\" of the account \"$G\" belongs to the part outbox, which this server lacks. The "
        "stream is left unchanged");
  // With the part, an empty outbox that is not configured any more is deleted.
  CHECK(outbox_info(*started_with(options, built_parts())).error().code == Errc::not_found);
  CHECK(log.take("The stream ").empty());
}

}  // namespace parts_test
