// Replaces history in a build without JetStream.
#include "server/rooms/history.h"

namespace pipit::rooms {

void serve_history(Reactor&) {}

}  // namespace pipit::rooms
