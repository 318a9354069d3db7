// Handovers: tracks the QoS 2 messages that are moving from $MQTT_qos2in into the queues. Such a
// message is briefly in both places. After a crash, the next start uses the copies to detect that
// it was queued. A queue must therefore keep its copy until the move ends, so a device calls wait()
// before it acknowledges a copy.
//
// Any thread.
//
// The way of a message with QoS 2 from a client:
//   1. It is in $MQTT_qos2in before PUBREC is sent.
//   2. After PUBREL its copies are written to the queues under message ids. Then it is deleted from $MQTT_qos2in.
//   3. After a kill, load_realm() finds the copies and names them in the message's record. The next PUBREL writes only
//      the missing ones.
// If a later message would overtake it, the copies are written before PUBREL, and the record says so.
#pragma once

#include "server/parts/mqtt/open_writes.h"

namespace pipit::mqtt {

using Handovers = OpenWrites;

}  // namespace pipit::mqtt
