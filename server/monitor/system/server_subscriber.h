// ServerSubscriber: the one endpoint by which the server hears what is published to it, in however many accounts. It has
// no subscriptions of its own: its SubRefs name the account that a message came from.
//
// On reactor 0, which owns it.
//
// Rejected: an endpoint for each account, which costs 2 KB each and a check in every turn.
#pragma once
#include <functional>
#include <string_view>

#include "jetstream/runtime/host.h"
#include "server/broker/internal_endpoint.h"

namespace pipit {

class ServerSubscriber final : public InternalEndpoint {
 public:
  // Asked for each message: is it for the server? Inside the delivery: it may keep a copy, and do nothing
  // else. `account` is an Account::index.
  using Take = std::function<bool(uint32_t account, const js::HostMessage& message)>;

  // Before the reactor runs. `closed` is the last call, when that closes.
  static ServerSubscriber& open(Reactor& reactor, Take take, std::function<void()> closed);
  ServerSubscriber(Reactor& reactor, uint32_t slot, Take take, std::function<void()> closed);

  // Messages for `subject` in `account` are offered to `take` from now on. Once is enough.
  void listen(Account& account, std::string_view subject);
  void stop_listening(Account& account, std::string_view subject);

  // Endpoint
  bool has_bare_entries() const override { return true; }
  Delivered deliver(const router::SubRef& ref, const proto::Message& message, const net::SlabRef&,
                    uint64_t origin_cid) override;

 private:
  // Endpoint
  void on_close() override;

  const Take take_;
  const std::function<void()> closed_;
  const uint32_t heard_since_;  // the generation of all its SubRefs
};

}  // namespace pipit
