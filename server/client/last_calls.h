// LastCalls runs the queued calls of one reactor's in-process clients before the server closes
// them, so that no accepted publish is lost.
//
// The calls wait for the disk, for other reactors and for callbacks as usual, but for kPatienceNs in total. Then the rest runs at
// once. Later calls are not awaited. A new wait replaces the current one. On the reactor's thread, outside of deliveries.
#pragma once
#include <cstdint>
#include <functional>
#include <vector>

#include "server/client/inproc_client.h"

namespace pipit {

class LastCalls {
 public:
  static constexpr int64_t kPatienceNs = 3 * kNsPerSecond;

  explicit LastCalls(Reactor& reactor) : reactor_(reactor) {}
  ~LastCalls();
  LastCalls(const LastCalls&) = delete;
  LastCalls& operator=(const LastCalls&) = delete;

  // For a server stop. Calls `done`, possibly inline, once the calls' messages are posted to the other reactors. Call it once.
  void run_all(std::function<void()> done);
  // After either wait: calls `done` once the replies that have arrived have completed their requests, or after `patience_ns`.
  void await_replies(int64_t patience_ns, std::function<void()> done);
  // For an abandoned reactor: runs the calls without waiting, and runs no callback.
  void run_at_once();
  // For lame duck mode: like run_all(), and also awaits the callbacks of the messages that have arrived.
  void run_with_callbacks(std::function<void()> done);

 private:
  enum class Purpose : uint8_t { lame_duck, stop, replies };
  struct Awaited {
    Origin client;
    InprocClient::Position until;
  };

  void begin(Purpose purpose, int64_t patience_ns);
  void go_on();

  Reactor& reactor_;
  int64_t deadline_ns_ = 0;
  std::vector<Awaited> awaited_;
  std::function<void()> done_;
  MemberTimer<LastCalls> timer_{*this, &LastCalls::go_on};
};

}  // namespace pipit
