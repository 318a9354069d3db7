// ServerSubscriber is the single endpoint that receives messages for the server in all accounts. It
// has no subscription records: each SubRef identifies the account of the message.
//
// On reactor 0, which owns it.
//
// One endpoint per account would cost 2 KB each, and a check in every event loop iteration.
#pragma once
#include <functional>
#include <string_view>

#include "jetstream/runtime/host.h"
#include "server/broker/internal_endpoint.h"

namespace pipit {

class ServerSubscriber final : public InternalEndpoint {
 public:
  // Returns whether the server accepts the message. It runs during the delivery, so it may only
  // copy the message. `account` is an Account::index.
  using Take = std::function<bool(uint32_t account, const js::HostMessage& message)>;

  // Call it before the reactor runs. `closed` is the last callback, and runs when the reactor
  // closes.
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
