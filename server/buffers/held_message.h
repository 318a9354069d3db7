// HeldMessage: a message, together with a reference to the slab that holds its bytes.
#pragma once
#include "protocol/message.h"
#include "transport/slab.h"

namespace pipit {

struct HeldMessage {
  proto::Message message;
  net::SlabRef slab;
};

}  // namespace pipit
