// The state that an Admission needs only where a limit applies, or for HTTP. For the files of Admission only.
#pragma once
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "server/broker/endpoint.h"
#include "server/ingress/admission.h"

namespace pipit {

struct Admission::Limits {
  Limits(Admission& owner, AddressSlot slot)
      : address(std::move(slot)), pace_timer(owner, &Admission::on_pace_timer) {}

  AddressSlot address;
  RateLimits granted;                      // LoginGrant::rates
  RateLimits rates{0, 0};                  // those that apply now
  std::shared_ptr<RateBucket> bucket;      // null: not looked up since the login
  std::shared_ptr<RateBucket> own_bucket;  // of the connection, for all its anonymous logins
  size_t paced_bytes = 0;                  // admitted by pace() since the last pace_inflated()
  size_t inflated_bytes = 0;               // that decompression has added to the unparsed input
  MemberTimer<Admission> pace_timer;
  std::optional<int64_t> paid_until_ns;  // set if the next operation is charged: its start time
  int64_t presented_issued_ns = 0;       // see log_in_by_http()
  std::vector<SlowConsumerRule> chosen_slow_rules;
  std::vector<SlowConsumerRule> granted_slow_rules;  // LoginGrant::slow_consumer
};

}  // namespace pipit
