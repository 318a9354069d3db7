// Finds a client by its id, and builds the user info that a client can request.
#pragma once
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

namespace pipit {

struct Broker;
class Endpoint;

// [reactor 0] Runs `act` on the reactor of the client or leaf node `cid`. Then calls `then` on
// reactor 0 with the result, or with nothing if there is no such client.
void with_client(Broker& broker, uint64_t cid, std::function<std::string(Endpoint&)> act,
                 std::function<void(std::optional<std::string>)> then);

// [the client's reactor] Its user, account and permissions, as JSON.
std::string user_json(const Broker& broker, const Endpoint& client);

}  // namespace pipit
