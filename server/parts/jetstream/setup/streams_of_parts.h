// The streams that other parts of a server keep in JetStream.
#pragma once

namespace pipit {

struct Broker;
namespace js {
class Manager;
}

// Logs a warning for each stream of the account whose part this server lacks. Changes nothing. [after Manager::bring_back()]
void warn_of_streams_without_part(const Broker& broker, const js::Manager& manager);

}  // namespace pipit
