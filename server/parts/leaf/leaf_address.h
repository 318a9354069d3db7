// The addresses that this server advertises to leaf nodes.
#pragma once
#include <string>
#include <vector>

#include "pipit/leafnodes.h"

namespace pipit {

// "host:port" each; none with no_advertise. If it listens on all interfaces, the first address that other machines can
// reach stands for them. `port`: as bound.
std::vector<std::string> leaf_urls(const LeafnodeOptions& options, int port);

}  // namespace pipit
