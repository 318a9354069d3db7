// Presence: a subscription to $PIPIT.PRESENCE.SUBJECT gets the users who are subscribed to SUBJECT, and then each change.
//
//   {"present":[{"id":"ann","name":"Ann"}]}                 the first message; it replaces all earlier ones
//   {"joined":[{"id":"ben","name":"Ben"}],"left":[]}        each later one
//
// "id" is the client's identity. A client without one is a user of its own: "#" and the number of its connection, with the
// name that it gave itself. Such a client has no grace, because it cannot return under that id.
#pragma once

namespace pipit {
class Reactor;
}

namespace pipit::presence {

// Gives the reactor its service. Call it for each reactor of a broker, in their order, before they run.
void serve(Reactor& reactor);

}  // namespace pipit::presence
