// Reads what JetStream has of the MQTT clients of an account (records.h), before the first of them is served. It creates the
// streams that are missing, and mends what a kill has left half done.
//
// At a start, clients wait for the load (start_gate.h); GUARANTEES.md has the exceptions. What streams get meanwhile is copied
// for the sessions at the end of the load.
#pragma once
#include <cstdint>
#include <functional>
#include <string_view>

#include "server/client/js_api/js_api_client.h"

namespace pipit::mqtt {

class MqttAccount;

enum class Loaded : uint8_t {
  kept,       // the realm has all that the streams have
  in_memory,  // the account has no JetStream, or may not have the streams
  failed,     // there are records, and they could not be read; the log says why
};
// [the first reactor, not inside a delivery] Calls `done` there, unless the server stops.
void load_realm(MqttAccount& realm, Reactor& reactor, std::function<void(Loaded)> done);

// [a reactor] One of MQTT's streams that the account lacks, $MQTT_msgs before the others. Empty: none, or it has no JetStream.
std::string_view missing_stream(const Broker& broker, const Account& account);
// `name`: of one of these streams. `first_seq`: of its first message; 0: the usual one.
void create_stream(JsApiClient& api, std::string_view name, uint64_t first_seq,
                   JsApiClient::Done done);

}  // namespace pipit::mqtt
