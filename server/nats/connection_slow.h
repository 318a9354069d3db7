// SlowReader: what a connection needs to drop messages for a client that reads too slowly. It has one only if
// `slow_consumer` is configured for the client.
#pragma once
#include "server/broker/backpressure/conflation_queue.h"
#include "server/broker/endpoint.h"
#include "server/nats/read_receipts.h"

namespace pipit {

class Connection;

struct SlowReader {
  SlowReader(Connection& owner, void (Connection::*catch_up)()) : timer(owner, catch_up) {}

  ConflationQueue messages;
  ReadReceipts receipts;          // for NATS clients
  MemberTimer<Connection> timer;  // the client is sent more
  bool catching_up = false;       // what is delivered now has waited in `messages`
  bool owes = false;  // a message that must not be dropped waits in Outbound: write_deadline holds
};

}  // namespace pipit
