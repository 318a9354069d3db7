// Streams on the disk that no client can reach with the current configuration, for example after `accounts` were added.
#pragma once

namespace pipit {

struct Broker;
namespace js {
class JetStream;
}

// [any thread] Logs a warning for each account with such streams: their names, and how to reach them.
void warn_of_unreachable_streams(const Broker& broker, const js::JetStream& jetstream);

}  // namespace pipit
