// Streams that a nats-server has left in a store directory. Pipit keeps its own in a folder beside them and
// does not read them.
#pragma once
#include <cstddef>
#include <string>

namespace pipit {

// `folder`: the one called jetstream. Reads folders only, and stops counting at 100,000.
size_t count_nats_server_streams(const std::string& folder);

}  // namespace pipit
