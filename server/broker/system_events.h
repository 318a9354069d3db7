// SystemEvents: endpoints report connects and disconnects to this interface, which publishes them
// in the system account. Any reactor may call it.
#pragma once
#include <string>

#include "pipit/options.h"
#include "protocol/json_writer.h"
#include "server/accounts/account.h"
#include "server/broker/login_proof.h"
#include "server/broker/stats.h"

namespace pipit {

class SystemEvents {
 public:
  virtual ~SystemEvents() = default;
  // False if the events have no subscriber, so callers can skip collecting and reporting them.
  virtual bool wanted() const = 0;
  // `jwt` may be null.
  virtual void client_changed(ConnectionEvent::Kind kind, ConnectionSnapshot client,
                              const UserJwtFacts* jwt) = 0;
  // Reports that the auth callout in `account` was consulted for a refused client. Call it
  // regardless of wanted().
  virtual void callout_refused(const std::string& account, ConnectionSnapshot client,
                               std::string reason) = 0;
  // [reactor 0] Writes the "server" field of an event.
  virtual void write_stamp(proto::JsonWriter& json) = 0;
  // The account's number of clients has changed.
  virtual void account_changed(const Account& account) = 0;
};

}  // namespace pipit
