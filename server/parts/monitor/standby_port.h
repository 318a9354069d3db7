// StandbyPort lets another thread answer on the monitoring port while reactor 0, which serves that port, waits for the disk.
// Otherwise a liveness probe would time out, and restart a server that a restart cannot help.
//
// It answers /healthz, and /metrics with the health metrics. Other requests wait for the reactor, or get 503 once the stall
// counts as a hang. It does not speak TLS. Any thread.
#pragma once
#include <functional>
#include <mutex>
#include <string>
#include <vector>

#include "server/parts/monitor/hang_watch.h"
#include "transport/byte_stream.h"

namespace pipit {

struct Broker;

class StandbyPort {
 public:
  // A connection whose request the reactor has to answer.
  struct Deferred {
    int socket;
    net::PeerAddress peer;
    std::string read_already;
  };

  explicit StandbyPort(const Broker& broker) : broker_(broker) {}
  ~StandbyPort() { close(); }

  // The caller keeps `listener`, and must call close() before it closes that socket. `on_deferred` runs under this
  // object's lock, and has to schedule a call of take_deferred().
  void use(int listener, std::function<void()> on_deferred);
  // Also closes the deferred connections.
  void close();
  // The caller then owns the sockets.
  std::vector<Deferred> take_deferred();
  // Answers one waiting request, which may block for a second. False: no connection was waiting.
  bool answer_one(const Hangs& hangs);

 private:
  // False: the port is closed, or too many requests wait.
  bool defer(Deferred request);

  const Broker& broker_;
  std::mutex mutex_;  // protects the members below
  int listener_ = -1;
  std::function<void()> on_deferred_;
  std::vector<Deferred> deferred_;
};

}  // namespace pipit
