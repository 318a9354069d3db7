// Moves the sessions of an account between memory and JetStream while the server runs.
//
// Clients with a persistent session are disconnected, and AccountStorage makes new connections wait. All other clients stay.
// They get their live messages, and the acknowledgements of their publishes wait until the move is over.
//
// [the first reactor, not inside a delivery] Callbacks are called there, unless the server stops or the account is removed.
#pragma once
#include <functional>
#include <memory>
#include <vector>

#include "server/client/js_api/js_api_client.h"
#include "server/parts/mqtt/sessions/session.h"

namespace pipit::mqtt {

class MqttAccount;

using SessionList = std::vector<std::shared_ptr<Session>>;
// For a session in memory, the stored session whose queue it continues, or null. The result has to outlive the move.
using FindStored = std::function<const Session*(const Session&)>;

// Writes the queues and retained messages to the existing streams. The caller then has to save the sessions and pass them
// to Sessions::park(). After an error, everything remains in memory.
void move_to_store(MqttAccount& realm, JsApiClient& api, FindStored find_stored,
                   std::function<void(const Result<SessionList>&)> done);

// The account has lost JetStream. Its sessions continue with empty queues in memory, and the stored queues stay on disk.
void move_to_memory(MqttAccount& realm, JsApiClient& api, const std::function<void()>& done);

}  // namespace pipit::mqtt
