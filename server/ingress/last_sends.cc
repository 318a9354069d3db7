#include "server/ingress/last_sends.h"

#include <cstdint>
#include <vector>

#include "protocol/errors.h"
#include "server/accounts/way_in.h"
#include "server/broker/endpoint.h"
#include "server/ingress/remote_endpoint.h"

namespace pipit {
namespace {

// Null if the endpoint has no socket.
RemoteEndpoint* as_remote(Endpoint* endpoint) {
  if (endpoint == nullptr || endpoint->way().transport == Transport::in_process ||
      endpoint->way().protocol == Protocol::internal)
    return nullptr;
  return static_cast<RemoteEndpoint*>(endpoint);
}

}  // namespace

bool LastSends::add(Endpoint& endpoint) {
  RemoteEndpoint* const remote = as_remote(&endpoint);
  if (remote == nullptr || !remote->begin_last_sends()) return false;
  sending_.push_back(endpoint.origin());
  return true;
}

void LastSends::add_all(Kind kind) {
  for (uint32_t slot = 0; slot < reactor_.slot_count(); ++slot)
    if (RemoteEndpoint* const each = as_remote(reactor_.at(slot));
        each != nullptr && (each->sends_last() || each->is_client() == (kind == Kind::clients)))
      add(*each);
}

bool LastSends::poll() {
  // Each connection costs system calls, so the polling interval grows with their number.
  constexpr int64_t kNsPerConnection = 20'000;
  if (reactor_.now_ns() < poll_at_ns_) return empty();
  std::erase_if(sending_, [this](const Origin& origin) {
    RemoteEndpoint* const each = as_remote(reactor_.find(origin));
    if (each != nullptr) each->continue_last_sends();
    return each == nullptr || each->closing();
  });
  poll_at_ns_ = reactor_.after(static_cast<int64_t>(sending_.size()) * kNsPerConnection);
  return empty();
}

void LastSends::close_rest() {
  for (const Origin& origin : sending_)
    if (Endpoint* const each = reactor_.find(origin))
      each->close(proto::CloseReason::server_shutdown);
  sending_.clear();
}

}  // namespace pipit
