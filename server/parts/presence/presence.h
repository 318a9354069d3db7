// Presence: a subscription to $PIPIT.PRESENCE.SUBJECT gets the users who are subscribed to SUBJECT, and then each change.
//
//   {"present":[{"id":"ann","name":"Ann"}]}                 the first message; it replaces all earlier ones
//   {"joined":[{"id":"ben","name":"Ben"}],"left":[]}        each later one
//
// An entry that has not left may have "data": LoginProof::presence_data(). $PIPIT.COUNT.SUBJECT gets {"count":2} instead. Each
// message has "partial":true while users of other front-end servers may be missing.
//
// If SUBJECT has wildcards, the subject of each message names its room. A message with the subscription's own subject comes
// first, and replaces all earlier ones. It comes again when "partial" or the client's permissions change.
//
// "id" is the client's identity. A client without an identity counts as a separate user, whose id
// is "#" and its connection id, and whose name is the client name. It has no grace period, because
// it cannot reconnect under that id.
#pragma once
#include <memory>

namespace pipit {
class Reactor;
}  // namespace pipit

namespace pipit::presence {

class RoomTable;

// Gives the reactor its service. Call it for each reactor of a broker, in their order, before they run.
void serve(Reactor& reactor);

// For parts that modify the table directly. Call both on the thread of `reactor`, after serve().
std::shared_ptr<RoomTable> table_of(Reactor& reactor);
// Call it after changes, so that the watchers get them.
void schedule_reports(Reactor& reactor);

}  // namespace pipit::presence
