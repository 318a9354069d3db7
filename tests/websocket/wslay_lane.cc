// Makes a broker of which wslay parses every frame: linked before the library, this definition is
// the one that counts.
#include "transport/websocket/ws_stream.h"

namespace pipit::net {

const bool kWsFastLane = false;

}  // namespace pipit::net
