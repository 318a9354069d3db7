// Parses nats-server's consumer state file (o.dat). The input is untrusted. Pure.
#pragma once
#include <cstdint>
#include <string_view>
#include <vector>

#include "jetstream/archive/byte_stream.h"

namespace pipit::js::archive {

struct ConsumerFile {
  struct Place {
    uint64_t consumer = 0, stream = 0;
  };
  Place delivered, ack_floor;
  struct Pending {
    Place place;
    int64_t at_ns = 0;  // in whole seconds
  };
  std::vector<Pending> pending;
  std::vector<Place> redelivered;  // `consumer`: deliveries beyond the first
};

Result<ConsumerFile> read_consumer_file(std::string_view bytes);

}  // namespace pipit::js::archive
