// Reads what JetStream has of the MQTT clients of an account (records.h), before the first of them is served. It creates the
// streams that are missing, and mends what a kill has left half done.
#pragma once
#include <cstdint>
#include <functional>

namespace pipit {
class Reactor;
}

namespace pipit::mqtt {

class Realm;

enum class Loaded : uint8_t {
  kept,       // the realm has all that the streams have
  in_memory,  // the account has no JetStream, or may not have the streams
  failed,     // there are records, and they could not be read; the log says why
};
// [the first reactor, not inside a delivery] Calls `done` there, unless the server stops.
void load_realm(Realm& realm, Reactor& reactor, std::function<void(Loaded)> done);

}  // namespace pipit::mqtt
