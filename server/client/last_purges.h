// LastPurges sends OpenTransfers::purges for one reactor's in-process clients, and lets the server
// wait for the responses before it stops. It uses a JsApiClient, because a closed client receives
// no responses. Use it on the reactor's thread, outside of deliveries.
#pragma once
#include <cstddef>
#include <functional>

#include "server/client/open_transfers.h"

namespace pipit {

class Reactor;
struct Account;

class LastPurges {
 public:
  explicit LastPurges(Reactor& reactor) : reactor_(reactor) {}

  // Ends the transfers of a client in `account`.
  void send(const Account& account, OpenTransfers& transfers);
  // Ends the transfers of all clients. Calls `done`, possibly inline, when every purge is answered
  // or has waited for 2 to 3 seconds. Call it once.
  void send_all(std::function<void()> done);

 private:
  void check_done();

  Reactor& reactor_;
  size_t senders_ = 0;
  std::function<void()> done_;
};

}  // namespace pipit
