// Replaces history in a build without JetStream.
#include "server/web/history/history.h"

namespace pipit::rooms {

void serve_history(Reactor&) {}

}  // namespace pipit::rooms
