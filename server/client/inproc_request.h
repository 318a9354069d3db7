// InprocClient::Request: an order that waits for its reply, or for the end of its time.
#pragma once
#include <cstdint>
#include <utility>

#include "server/broker/reactor.h"
#include "server/client/inproc_client.h"

namespace pipit {

struct InprocClient::Request final : net::Timer {
  Request(InprocClient& of, RequestOrder given) : owner(of), order(std::move(given)) {}
  ~Request() override { owner.reactor_.timers().cancel(*this); }
  void on_timer(int64_t now_ns) override;

  InprocClient& owner;
  RequestOrder order;
  Errc outcome = Errc::ok;
  const char* why = nullptr;  // not null: settle() has set `outcome`
  bool late = false, dropped = false;
  uint64_t last = 0;  // of the inbox that may be its reply
};

}  // namespace pipit
