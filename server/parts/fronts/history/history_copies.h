// The part of a front that copies the streams of `history` from the hub, except those that this server's `streams` declare.
// It deletes the copies that the configuration does not ask for any more. See stream_copy.h.
#pragma once

namespace pipit::fronts {

class Front;

// Adds nothing on a hub, whose streams are the origins.
void add_history_copies(Front& front);

}  // namespace pipit::fronts
