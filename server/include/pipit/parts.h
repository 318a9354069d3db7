// pipit/parts.h -- the optional parts of a server, for Server::create_with().
//
// The core serves NATS over TCP, TLS and WebSocket, with accounts, passwords, permissions, bans and clients in the process.
// A program that links the static library contains only the parts that it names. docs/EMBEDDING.md has their sizes.
//
// All functions may be called on any thread. Their results are constants, and never null.
#pragma once
#include <pipit/export.h>

#include <vector>

namespace pipit {

struct PartType;
// In any order. A part may appear several times.
using PartList = std::vector<const PartType*>;

namespace parts {

// Streams, consumers, buckets and object stores; the import of a nats-server's store.
PIPIT_API const PartType* jetstream() noexcept;
// MQTT clients. It includes jetstream(), unless the library was built without JetStream.
PIPIT_API const PartType* mqtt() noexcept;
// Delivers stored messages to subscriptions: RoomOptions::history. It includes jetstream().
PIPIT_API const PartType* history() noexcept;
// Who is subscribed: RoomOptions::presence.
PIPIT_API const PartType* presence() noexcept;
// Plain HTTP on the WebSocket port: `http_api` and `files`; together with monitor() also `healthz`.
PIPIT_API const PartType* http() noexcept;
// Logins by nkey, by an operator's JWTs, by an auth callout, and by the tokens of OpenID providers. An operator with a system
// account also needs monitor().
PIPIT_API const PartType* tokens() noexcept;
// Rooms on several servers: `rooms` in LeafnodeOptions and LeafRemote. It brings leaf(), history() and presence().
PIPIT_API const PartType* fronts() noexcept;
// The monitoring port with its page, health in the log, and the requests and events of the system account. Without
// it, $SYS.REQ.USER.INFO has no responders, and neither has the JetStream API in an account without JetStream.
PIPIT_API const PartType* monitor() noexcept;
// LeafRemote::outbox. It includes leaf() and jetstream().
PIPIT_API const PartType* outbox() noexcept;
// Leaf nodes, in both roles.
PIPIT_API const PartType* leaf() noexcept;

}  // namespace parts
}  // namespace pipit
