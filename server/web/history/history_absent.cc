// Replaces history in a build without JetStream.
#include "server/web/history/history.h"

namespace pipit::rooms {

EventsRefusal refusal_of_events(Endpoint&, const std::string&) {
  return EventsRefusal::may_be_remote;
}

void serve_history(Reactor&) {}

}  // namespace pipit::rooms
