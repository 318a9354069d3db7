// Copies for sessions what the account's streams have got while nobody made copies: between a start of the server and the
// first MQTT client, and in the last moments before the server ended. See Collector, which copies from then on.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "server/mqtt/records.h"
#include "server/mqtt/stream_port.h"

namespace pipit::mqtt {

// A message of a stream as one with QoS 1 for the queues. `stored_ns`: when its stream got it, Unix time; 0: just now.
std::shared_ptr<StoredPublish> copy_of_missed(std::string_view subject, std::string_view headers,
                                              std::string_view payload, int64_t stored_ns);

struct CatchUp {
  std::vector<std::string> patterns;  // that the sessions want with QoS 1 or 2
  int64_t since_unix_ns = 0;          // up to then everything was copied
  size_t most = 0;                    // messages of each stream that are copied; the latest ones
};
// [the reactor of the port, not inside a delivery] `done` is called there when the copies are on the disk.
void catch_up(StreamPort& port, Records& records, CatchUp what, std::function<void()> done);

}  // namespace pipit::mqtt
