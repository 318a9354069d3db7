// OpenTransfers: the state that one client's object transfers share with its connection. Home thread only.
#pragma once
#include <cstdint>
#include <map>
#include <string>

namespace pipit {

struct OpenTransfers {
  struct Purge {
    std::string subject, body;
  };
  // Purge requests for orphaned chunks, keyed by ClientLink::next_number(). The connection sends
  // them when the client closes or its server stops, and sets `ended`.
  std::map<uint64_t, Purge> purges;
  bool ended = false;        // no further chunk or description may be sent
  uint64_t chunk_bytes = 0;  // that were acknowledged or received so far
};

}  // namespace pipit
