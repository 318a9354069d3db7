// OpenTransfers: what the transfers of objects of one client share with its connection. On the client's home.
#pragma once
#include <cstdint>
#include <map>
#include <string>

namespace pipit {

struct OpenTransfers {
  struct Purge {
    std::string subject, body;
  };
  // Requests that remove chunks which no description names, by numbers of ClientLink::next_number(). The connection sends
  // them when the client is closed or its server stops, and sets `ended`.
  std::map<uint64_t, Purge> purges;
  bool ended = false;        // no further chunk or description may be sent
  uint64_t chunk_bytes = 0;  // that were acknowledged or received so far
};

}  // namespace pipit
