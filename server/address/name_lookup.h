// Resolves a host name with a deadline, which the system's resolver does not support.
#pragma once
#include <chrono>
#include <functional>
#include <string>
#include <vector>

#include "transport/platform/address.h"

namespace pipit::web {

using Addresses = std::vector<net::SocketAddress>;

// The addresses of `host` for TCP; empty: `fault` says why there are none. Asks `cancelled` several times a
// second.
Addresses look_up(const std::string& host, int port, std::chrono::steady_clock::time_point deadline,
                  const std::function<bool()>& cancelled, std::string& fault);

}  // namespace pipit::web
