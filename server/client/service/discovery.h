// The JSON answers of a service to $SRV.PING, $SRV.INFO and $SRV.STATS.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "pipit/service.h"

namespace pipit {

struct ServiceIdentity {
  std::string name, id, version, description;
  std::map<std::string, std::string> metadata;
};

struct ServiceEndpoint {
  EndpointStats stats;
  std::map<std::string, std::string> metadata;
  // EndpointConfig::stats_data, or null. Shared, because a copy would have state of its own.
  std::shared_ptr<const std::function<std::string()>> stats_data;
};

std::string ping_answer(const ServiceIdentity& service);
std::string info_answer(const ServiceIdentity& service,
                        const std::vector<ServiceEndpoint>& endpoints);
// Calls the program's `stats_data`, so the caller must hold no lock. `started_ns`: Unix time.
std::string stats_answer(const ServiceIdentity& service,
                         const std::vector<ServiceEndpoint>& endpoints, int64_t started_ns);

}  // namespace pipit
