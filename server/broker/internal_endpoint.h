// InternalEndpoint: an endpoint of the server itself. It has no socket and no buffer, and is no client: monitoring does
// not list it, and lame duck does not close it.
#pragma once
#include <cstddef>
#include <cstdint>

#include "server/broker/endpoint.h"

namespace pipit {

class InternalEndpoint : public Endpoint {
 public:
  InternalEndpoint(Reactor& reactor, uint32_t slot, uint64_t cid)
      : Endpoint(reactor, slot, cid, kInternal) {}

  void flush() override {}

 protected:
  void on_paused() override {}
  void on_resumed() override {}
  size_t pending_bytes() const override { return 0; }
};

}  // namespace pipit
