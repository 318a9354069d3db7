// ClaimsService: connects ClaimsRequests and HubAccounts to the system account. One for a server, on reactor 0.
#pragma once
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "jetstream/runtime/host.h"
#include "server/parts/tokens/jwt/claims_requests.h"
#include "server/parts/tokens/jwt/hub_accounts.h"

namespace pipit {

struct Broker;

class ClaimsService final : js::Guest, js::Receiver {
 public:
  // Requires: operator mode. Before the reactors run.
  explicit ClaimsService(Broker& broker);
  ClaimsService(const ClaimsService&) = delete;

 private:
  // Runs inside a delivery.
  bool receive(const js::HostMessage& message) override;
  void turn() override {}
  void closed() override { host_ = nullptr; }
  void publish(std::string_view reply, const jwt::ClaimsRequests::Reply& answer);
  jwt::HubAccounts::Link link_to_hub();
  // Identifies this server in a response.
  std::string stamp();

  Broker& broker_;
  jwt::ClaimsRequests requests_;
  jwt::HubAccounts hub_;
  js::Host* host_;
  uint64_t seq_ = 0;
};

}  // namespace pipit
