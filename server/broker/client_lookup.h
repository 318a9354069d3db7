// Finds a client, and describes it to itself.
#pragma once
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

namespace pipit {

struct Broker;
class Endpoint;

// [reactor 0] Has `act` done on the reactor of the client or leaf node `cid`, and `then` called here with what it has
// returned; nothing: there is no such client.
void with_client(Broker& broker, uint64_t cid, std::function<std::string(Endpoint&)> act,
                 std::function<void(std::optional<std::string>)> then);

// [the client's reactor] Its user, account and permissions, as JSON.
std::string user_json(const Broker& broker, const Endpoint& client);

}  // namespace pipit
