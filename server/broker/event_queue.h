// EventQueue: what happened to clients of one reactor, until the turn tells the program. An event
// is noted wherever it happens, also inside a delivery; the program may use its clients where it is
// told.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/options.h"

namespace pipit {

class Endpoint;

class EventQueue {
 public:
  explicit EventQueue(const EventCallback& callback) : callback_(callback) {}

  bool wanted() const { return callback_ != nullptr; }
  bool empty() const { return events_.empty(); }
  // No event follows `disconnected`.
  void note(Endpoint& client, ConnectionEvent::Kind kind, std::string_view reason);
  // Notes the last event ahead of the shutdown that will close `client`. Closes it now if it has not logged in.
  void announce_shutdown(Endpoint& client);
  // Call it just before the client `cid` is closed. `reason` replaces that of its last events.
  void explain(uint64_t cid, std::string_view reason);
  // Those noted so far; what happens meanwhile waits for the next call.
  void tell();

 private:
  struct Noted {
    ConnectionEvent event;
    std::string host, name, user, reason;
  };
  const EventCallback& callback_;
  std::vector<Noted> events_, telling_;
  uint64_t explained_cid_ = 0;  // 0: none
  std::string explanation_;
};

}  // namespace pipit
