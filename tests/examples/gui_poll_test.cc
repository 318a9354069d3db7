// docs/examples/gui_poll.h keeps a server running, and does not spin while a callback shows a modal
// dialog. The event loop here behaves like Qt's: its notifier is level-triggered, its timer repeats,
// and a dialog runs the loop again from inside a handler.
#include "docs/examples/gui_poll.h"

#include <doctest/doctest.h>
#include <poll.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <thread>
#include <utility>

namespace {

using namespace std::chrono_literals;
using GuiClock = std::chrono::steady_clock;

constexpr auto kDialogTime = 500ms;

struct Notifier {
  void setEnabled(bool on) { is_enabled = on; }  // NOLINT(readability-identifier-naming): as in Qt
  bool is_enabled = true;
};

struct RepeatingTimer {
  void start(std::chrono::milliseconds every) {
    interval = every;
    due = GuiClock::now() + every;
  }
  void stop() { due = GuiClock::time_point::max(); }
  std::chrono::milliseconds interval{0};
  GuiClock::time_point due = GuiClock::time_point::max();
};

struct Gui {
  Gui() {
    server->start().value();
    run_server(*server, readable, timer);
  }

  // Runs the event loop, and returns how often it has called run_server().
  int run(std::chrono::milliseconds longest, const auto& is_done) {
    int calls = 0;
    for (const auto end = GuiClock::now() + longest; !is_done() && GuiClock::now() < end;) {
      const auto wait =
          std::chrono::ceil<std::chrono::milliseconds>(std::min(timer.due, end) - GuiClock::now());
      pollfd watched{readable.is_enabled ? server->fd() : -1, POLLIN, 0};
      const bool is_readable =
          ::poll(&watched, 1, static_cast<int>(std::max(wait, 0ms).count())) > 0;
      const bool is_due = timer.due <= GuiClock::now();
      if (is_due) timer.start(timer.interval);
      if (!is_readable && !is_due) continue;
      ++calls;
      run_server(*server, readable, timer);
    }
    return calls;
  }
  int run_dialog() {
    return run(kDialogTime, [] { return false; });
  }

  void publish_on_another_thread(const char* subject) const {
    std::thread([&] { client->publish(subject, "").value(); }).join();
  }

  pipit::Options options() {
    const auto log = [this](pipit::LogLevel, std::string_view) {
      if (on_next_log_line) std::exchange(on_next_log_line, nullptr)();
    };
    return {.dont_listen = true, .reactors = 0, .debug = true, .log = log};
  }

  std::function<void()> on_next_log_line;
  std::unique_ptr<pipit::Server> server = pipit::Server::create(options()).value();
  std::unique_ptr<pipit::Client> client = server->connect().value();
  Notifier readable;
  RepeatingTimer timer;
};

}  // namespace

TEST_CASE("a modal dialog in a callback does not spin, and the server resumes after it") {
  Gui gui;
  std::optional<int> calls_in_dialog;
  bool has_later_message = false;
  const auto alarm = gui.client->subscribe("alarm", [&](const pipit::MessageView&) {
    gui.publish_on_another_thread("later");  // makes fd() readable
    calls_in_dialog = gui.run_dialog();
  });
  const auto later =
      gui.client->subscribe("later", [&](const pipit::MessageView&) { has_later_message = true; });
  REQUIRE((alarm && later));

  int most_calls = 0;
  SUBCASE("inside poll()") { gui.publish_on_another_thread("alarm"); }
  SUBCASE("outside poll(), which then refuses to run") {
    gui.publish_on_another_thread("later");
    gui.on_next_log_line = [&] { calls_in_dialog = gui.run_dialog(); };
    CHECK(gui.server->connect());
    gui.on_next_log_line = nullptr;
    CHECK(calls_in_dialog.value_or(0) > 0);
    most_calls = kDialogTime / 50ms + 1;
  }
  gui.run(30s, [&] { return has_later_message; });
  CHECK(has_later_message);
  CHECK(calls_in_dialog.value_or(most_calls + 1) <= most_calls);
}

TEST_CASE("the timer runs the server's deadlines") {
  Gui gui;
  const auto silent = gui.client->subscribe("silent", [](const pipit::MessageView&) {});
  REQUIRE(silent);
  pipit::Errc outcome = pipit::Errc::ok;
  REQUIRE(gui.client->request(
      "silent", "", 100ms,
      [&](const pipit::Result<pipit::MessageView>& reply) { outcome = reply.error().code; }));
  gui.run(30s, [&] { return outcome != pipit::Errc::ok; });
  CHECK(outcome == pipit::Errc::timeout);
}

TEST_CASE("a stopped server leaves the event loop idle") {
  Gui gui;
  gui.server->stop();
  run_server(*gui.server, gui.readable, gui.timer);
  CHECK(gui.run_dialog() == 0);
}
