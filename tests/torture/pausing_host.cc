// A program that embeds a server, and pauses like a game that loads a level. deadlines_test.py runs it.
//
//     pausing_host threads|poll|libuv -c FILE
//
// One byte on standard input begins a pause, and the next one ends it. With `threads`, the test also stops the process.
// After the pause, an in-process client acknowledges the message that it has received on the subject `inside`.
#include <pipit/client.h>
#include <pipit/server.h>
#include <poll.h>
#include <unistd.h>
#include <uv.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <functional>
#include <mutex>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>

namespace {

template <class T>
void require(const pipit::Result<T>& result) {
  if (result.ok()) return;
  std::fprintf(stderr, "%s\n", result.error().text.c_str());
  std::_Exit(1);
}

void await_command() {
  if (char byte = 0; read(STDIN_FILENO, &byte, 1) != 1) std::_Exit(0);
}

void run_by_poll(pipit::Server& server, const std::function<void()>& on_command) {
  while (server.poll().ok()) {
    std::array<pollfd, 2> watched{{{STDIN_FILENO, POLLIN, 0}, {server.fd(), POLLIN, 0}}};
    poll(watched.data(), watched.size(), static_cast<int>(server.timeout().count()));
    if (watched[0].revents != 0) on_command();
  }
}

void run_on_libuv(std::function<void()> on_command) {
  uv_timer_t frame;
  uv_timer_init(uv_default_loop(), &frame);
  frame.data = &on_command;
  const auto on_frame = [](uv_timer_t* timer) {
    if (pollfd input{STDIN_FILENO, POLLIN, 0}; poll(&input, 1, 0) == 1)
      (*static_cast<std::function<void()>*>(timer->data))();
  };
  uv_timer_start(&frame, on_frame, 0, 20);
  uv_run(uv_default_loop(), UV_RUN_DEFAULT);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  const std::string_view mode = argv[1];
  std::ostringstream text;
  text << std::ifstream(argv[3]).rdbuf();
  auto options = pipit::parse_options(text.str());
  require(options);
  options->reactors = mode == "threads" ? 2 : mode == "poll" ? 0 : 1;
  if (mode == "libuv") options->loop = uv_default_loop();
  options->log = [](pipit::LogLevel, std::string_view line) {
    std::fprintf(stderr, "%.*s\n", static_cast<int>(line.size()), line.data());
  };
  auto server = pipit::Server::create(options.value());
  require(server);
  require(server->start());
  pipit::ClientOptions login;
  login.user = login.password = "a";
  auto client = server->connect(login);
  require(client);
  std::fprintf(stderr,
               "Listening for client connections on :%d\nListening for websocket clients on :%d\n"
               "Listening for MQTT clients on :%d\nListening for leafnode connections on :%d\n"
               "Starting http monitor on :%d\n",
               server->client_port(), server->websocket_port(), server->mqtt_port(),
               server->leafnode_port(), server->monitor_port());

  std::mutex mutex;
  std::string ack_subject;
  const auto jobs = client->subscribe("inside", [&](const pipit::MessageView& job) {
    const std::lock_guard lock(mutex);
    ack_subject = job.reply;
    std::fputs("The host has a job\n", stderr);
  });
  require(jobs);
  std::fputs("Server is ready\n", stderr);
  const auto pause_once = [&] {
    await_command();
    std::fputs("The host pauses\n", stderr);
    await_command();
    // The server runs first, and finds no acknowledgement yet.
    if (mode == "poll")
      for (int frame = 0; frame < 10; ++frame) require(server->poll());
    const std::lock_guard lock(mutex);
    require(client->publish(ack_subject, "+ACK"));
  };
  if (mode == "poll") {
    run_by_poll(*server.value(), pause_once);
  } else if (mode == "libuv") {
    run_on_libuv(pause_once);
  } else {
    pause_once();
    await_command();
  }
}
