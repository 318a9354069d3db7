// Checks the deliver subject and the `republish` destination in the JetStream requests of a confined publisher
// (message_sender.h).
//
// The publisher's own server reads them from the request's body, because the JetStream that executes the request may be that of a
// nats-server or of an older Pipit. Used on the thread of the publisher's reactor.
#pragma once
#include <string>

#include "protocol/message.h"

namespace pipit {

class Endpoint;
struct MessageSender;

// Returns true if `publisher` is confined, and `request` names a destination that it may not choose. The publisher has then got an
// error and a reply, and the views of `request` may be invalid unless the caller holds their slab. May be called inside a delivery.
bool refuse_api_destination(Endpoint& publisher, const proto::Message& request);

// Returns the error for a forbidden destination in the reply subject, headers or body of `message`, or an empty string.
// `sender` must be confined.
std::string destination_error(const MessageSender& sender, const proto::Message& message);

}  // namespace pipit
