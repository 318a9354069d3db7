// Delivered: what became of a message at one subscriber, and whether its publisher has to pause.
#pragma once
#include <cstdint>

namespace pipit {

enum class Delivered : uint8_t {
  no,  // the subscription is gone, or it refuses the message
  yes,
  // Delivered, and the publisher has to pause, because this subscriber is far behind:
  behind,       // it still reads
  nearly_full,  // it reads, but its buffer is nearly full; or it is in-process
  stopped,      // it has read nothing for a while
  // Delivered, and the publisher has to pause until fewer messages wait for the disk.
  flooding,
  // Delivered to a client with a large backlog. The publisher is passed to
  // Endpoint::pause_publisher().
  link_full,
};

}  // namespace pipit
