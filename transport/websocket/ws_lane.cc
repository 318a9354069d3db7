#include "pipit_config.h"
#include "transport/websocket/ws_stream.h"

namespace pipit::net {

const bool kWsFastLane = PIPIT_WS_FAST_LANE;

}  // namespace pipit::net
