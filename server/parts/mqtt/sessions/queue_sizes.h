// Finds what occupies a full store: another stream, or the session queues, and which of them. Only
// a large queue has to drop messages. Available only in builds with JetStream.
//
// Call both on the worker of `manager`, because they may read the disk.
#pragma once
#include <cstdint>
#include <span>
#include <vector>

namespace pipit::js {
class Manager;
struct ConsumerState;
struct StreamSetup;
}  // namespace pipit::js

namespace pipit::mqtt {

// Whether another stream holds more than `queues`, which is $MQTT_msgs. A stream with max_bytes has reserved its room, and
// counts with an eighth. If the limit of the account is the one that is reached, only its own streams count.
bool has_larger_stream(js::Manager& manager, const js::StreamSetup& queues);
// The bytes in each queue of `states`, from the sizes of a few of its messages. 0 for all but the 1,024 longest.
std::vector<uint64_t> estimate_bytes(const js::StreamSetup& queues,
                                     std::span<const js::ConsumerState* const> states);

}  // namespace pipit::mqtt
