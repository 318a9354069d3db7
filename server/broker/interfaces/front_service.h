// FrontService: the interface of the `fronts` part for other parts. Any thread, unless stated otherwise.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "server/broker/interfaces/front_status.h"

namespace pipit {
class Reactor;
struct Account;
}  // namespace pipit

namespace pipit::fronts {

class Origins;

// The established link to the hub.
struct HubLink {
  uint64_t cid = 0;
  std::string domain;  // of the hub's JetStream; empty: it has none
  size_t max_payload = 0;
  // Calls its argument when the hub has read all that was sent so far; never if the link closes before.
  std::function<void(std::function<void()>)> after_round_trip;
  // Whether the hub's permissions let this server publish to a literal subject, or else subscribe to it.
  std::function<bool(std::string_view subject, bool publishes)> allows;
  // A counter that changes while the link transfers data.
  std::function<uint64_t()> progress = nullptr;
};

class FrontService {
 public:
  virtual ~FrontService() = default;

  // The reactor of the account's Front, and of its link to the hub.
  virtual Reactor& home_of(const Account& account) const = 0;
  // [home_of()] Both do nothing for an account without a Front. link_down() may be called inside a delivery.
  virtual void link_up(const Account& account, HubLink link) = 0;
  virtual void link_down(const Account& account, uint64_t link_cid) = 0;
  // Returns the status of each Front, ordered by account name.
  virtual std::vector<FrontStatus> statuses() const = 0;
  virtual Origins& origins() = 0;
};

}  // namespace pipit::fronts
