// A build without JetStream: left_out() has refused every outbox, so this one does nothing.
#include "server/leaf/outbox/outbox.h"

#include "server/broker/broker.h"

namespace pipit {

Outbox::Outbox(Broker& broker, Reactor& home, const LeafRemote& remote)
    : broker_(broker),
      home_(home),
      options_(remote.outbox),
      deny_exports_(remote.deny_exports),
      window_charge_(broker.memory, MemoryKind::outbox) {}
void Outbox::start() {}
void Outbox::stop() {}
OutboxInfo Outbox::status() const { return {}; }
void Outbox::link_up(OutboundLeafLink&) {}
void Outbox::link_down() {}

}  // namespace pipit
