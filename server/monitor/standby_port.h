// StandbyPort lets another thread answer on the monitoring port while reactor 0, which serves that port, waits for the disk.
// Otherwise a liveness probe would time out, and restart a server that a restart cannot help.
//
// It answers /healthz, and /metrics with the health metrics. Other paths get 503. It does not speak TLS. Any thread.
#pragma once
#include <mutex>

#include "server/monitor/hang_watch.h"

namespace pipit {

struct Broker;

class StandbyPort {
 public:
  explicit StandbyPort(const Broker& broker) : broker_(broker) {}

  // The caller keeps `listener`, and must pass -1 before it closes that socket.
  void use(int listener);
  // Answers one waiting request, which may block for a second. False: no connection was waiting.
  bool answer_one(const Hangs& hangs);

 private:
  const Broker& broker_;
  std::mutex mutex_;  // protects listener_
  int listener_ = -1;
};

}  // namespace pipit
