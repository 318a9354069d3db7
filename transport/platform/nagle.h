// Nagle's algorithm, which prepare_stream() switches off.
#pragma once

namespace pipit::net {

// While it is on, the kernel joins small writes until the peer's TCP has acknowledged the packet in flight.
// Switching it off sends them at once.
void coalesce_writes(int socket, bool on);

}  // namespace pipit::net
