// Delivery::AccountHop: one message in one of the accounts that it reaches.
#pragma once
#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "server/broker/delivery.h"
#include "server/broker/trace/service_latency.h"

namespace pipit {

struct Delivery::AccountHop {
  Account* account;
  std::string to;
  Named named;
  size_t parent = 0;  // the first hop is its own parent
  uint32_t depth = 0;
  std::shared_ptr<const ServiceRoute> route;  // null in the publisher's account
  std::string reply;                          // generated for the service
  ClientInfo asker;
  router::MatchRef match;
  std::vector<Picked> picked;
  const router::ReactorSlice* here = nullptr;
  bool answers = false;  // it is a reply, so the requester chose its subject
  bool taken = false;
  bool traced = false;  // see delivery_trace.cc
  bool ends = false;    // it is neither delivered nor forwarded

  // True if the message goes to another reactor, as far as this one knows.
  bool goes_elsewhere() const {
    return std::ranges::any_of(match->slices,
                               [this](const router::ReactorSlice& slice) {
                                 return &slice != here && slice.reactor != router::kBorder;
                               }) ||
           picked.size() < match->groups.size();
  }
};

}  // namespace pipit
