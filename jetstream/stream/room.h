// Room: may a message of a stream be stored, by what all streams of the server and those of its account
// hold together?
#pragma once
#include <optional>
#include <string_view>

#include "jetstream/setup/stream_setup.h"
#include "protocol/jetstream/api_errors.h"

namespace pipit::js {

// The server's limit only. As on nats-server streams may end a message above it: one that is full makes
// room for the next message only when that is there.
bool has_room(const StreamSetup& stream);
// Both limits; nothing: there is room.
std::optional<JsErr> find_limit_reached(const StreamSetup& stream, std::string_view subject,
                                        std::string_view headers, std::string_view payload);

}  // namespace pipit::js
