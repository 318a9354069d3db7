// RetainedListener: waits for the first retained message that a NATS client sets in an account that no MQTT client has used.
// It keeps the message and loads the account, whose SessionCopier takes the later ones.
//
// One for the server, on the first reactor, which owns it.
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "server/broker/internal_endpoint.h"

namespace pipit::mqtt {

class Service;

class RetainedListener final : public InternalEndpoint {
 public:
  // `service` outlives the reactor.
  static Origin open(Reactor& reactor, Service& service);
  RetainedListener(Reactor& reactor, uint32_t slot, uint64_t cid, Service& service);
  // Forgets the accounts of `removed`, and listens in all that are new.
  void follow_accounts(const std::vector<Account*>& removed);

  // Endpoint
  bool has_bare_entries() const override { return true; }
  Delivered deliver(const router::SubRef& ref, const proto::Message& message,
                    const net::SlabRef& slab, uint64_t origin_cid) override;
  void on_settings(const Settings&) override { follow_accounts({}); }

 private:
  struct Listening {
    Account* account = nullptr;
    bool is_over = false;
  };

  void on_close() override;
  router::SubRef ref_of(const Account& account) const;

  Service& service_;
  const uint32_t generation_;
  const std::string subjects_;
  std::map<uint32_t, Listening> accounts_;  // by Account::index
};

}  // namespace pipit::mqtt
