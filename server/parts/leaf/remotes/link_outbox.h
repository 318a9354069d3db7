// LinkOutbox: what a remote needs of its outbox, which is a part of its own: server/parts/outbox/outbox.h.
#pragma once
#include <memory>
#include <string>

#include "pipit/leafnodes.h"

namespace pipit {

struct Broker;
class OutboundLeafLink;
class Reactor;

class LinkOutbox {
 public:
  // `home`: the reactor of the remote's link.
  using Make = std::shared_ptr<LinkOutbox> (*)(Broker& broker, Reactor& home,
                                               const LeafRemote& remote);
  virtual ~LinkOutbox() = default;

  // These four are for any thread, while JetStream is open.
  virtual void start() = 0;
  virtual void stop() = 0;
  virtual OutboxInfo status() const = 0;
  // Begins the subjects on which the hub answers: "_INBOX.<random>."
  virtual const std::string& inbox() const = 0;

  // [home] Both sides know each other's interest. `link` lives until link_down().
  virtual void link_up(OutboundLeafLink& link) = 0;
  virtual void link_down() = 0;
};

}  // namespace pipit
