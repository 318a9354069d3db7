// A game that hosts its own broker, with no thread but its own: the server runs inside poll(), once
// a frame. Players steer over NATS and watch where they are.
//
//     game_loop            prints its port; then, with any NATS client:
//     nats sub 'game.>'    what happens
//     nats pub player.anna.move right
//     nats pub game.quit ''
#include <pipit/client.h>
#include <pipit/server.h>

#include <chrono>
#include <cstdio>
#include <map>
#include <string>
#include <thread>

namespace {

using Clock = std::chrono::steady_clock;
constexpr std::chrono::milliseconds kFrame{16};

struct Game {
  std::map<std::string, int, std::less<>> players;  // where each stands
  bool over = false;

  // "player.NAME.move", "left" or "right"
  void move(const pipit::MessageView& message) {
    const std::string_view rest = message.subject.substr(sizeof "player." - 1);
    players[std::string(rest.substr(0, rest.find('.')))] += message.payload == "left" ? -1 : 1;
  }
};

// Polls the server, again if it asks for that, and sleeps for the rest of the frame. To answer between
// frames, wait for server.fd() instead, except on Windows. False: the server has stopped.
bool run_until(pipit::Server& server, Clock::time_point end) {
  do {
    if (!server.poll()) return false;
  } while (server.timeout().count() == 0 && Clock::now() < end);
  std::this_thread::sleep_until(end);
  return true;
}

}  // namespace

int main() {
  pipit::Options options;
  options.host = "127.0.0.1";
  options.port = -1;
  options.reactors = 0;  // the caller drives
  auto created = pipit::Server::create(options);
  if (!created) {
    std::fprintf(stderr, "%s\n", created.error().text.c_str());
    return 1;
  }
  pipit::Server& server = **created;
  if (!server.start()) return 1;
  const auto print = [](const pipit::Error& error) {
    (void)std::fprintf(stderr, "%s\n", error.text.c_str());
  };
  auto client = server.connect({.on_error = print});
  if (!client) return 1;
  Game game;
  auto moves =
      client->subscribe("player.*.move", "", [&](const pipit::MessageView& m) { game.move(m); });
  auto quit =
      client->subscribe("game.quit", "", [&](const pipit::MessageView&) { game.over = true; });
  if (!moves || !quit) return 1;
  std::printf("nats://127.0.0.1:%d\n", server.client_port());
  std::fflush(stdout);

  for (Clock::time_point frame = Clock::now(); !game.over && !client->closed(); frame += kFrame) {
    // A publish fails if the client's queue is full. The next frame sends a newer position.
    for (const auto& [name, place] : game.players)
      if (auto sent = client->publish("game.place." + name, std::to_string(place)); !sent)
        print(sent.error());
    if (!run_until(server, frame + kFrame)) break;
  }
  std::printf("%zu players\n", game.players.size());
}
