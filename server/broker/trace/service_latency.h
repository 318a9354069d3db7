// Describes the requester of an imported service to the exporting account, and reports the
// service's latency. The JSON matches nats-server's.
#pragma once
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "pipit/accounts.h"
#include "server/broker/imports/reply_map.h"
#include "server/broker/stats.h"

namespace pipit {

class Endpoint;
class Reactor;

struct ClientInfo {
  ConnectionSnapshot client;
  std::string service;    // the account that passed the request on
  std::string server;     // empty: not shared
  std::string reply;      // as the client gave it, for a fast batch
  bool detailed = false;  // else only its account and round trip

  std::string json() const;
};
// A null `endpoint` means the server itself.
ClientInfo client_info(const Endpoint* endpoint, bool detailed, Reactor& reactor);

enum class ServiceStatus : uint16_t {
  ok = 200,
  bad_request = 400,    // without a reply subject
  asker_gone = 408,     // before the answer came
  no_responders = 503,  // no subscriber received it
  too_late = 504,       // no answer within the threshold
};

// Returns null if this request is not sampled. Its `headers` may ask for sampling. Requires: the
// latency has a subject.
std::unique_ptr<LatencySample> sample_request(const ServiceLatency& latency,
                                              std::string_view headers, const ClientInfo& asker,
                                              Reactor& reactor);
// `responder` is used only with ServiceStatus::ok.
std::string latency_json(const LatencySample& sample, ServiceStatus status,
                         const Endpoint* responder, Reactor& reactor);

}  // namespace pipit
