// SystemEvents: whom endpoints tell of clients that come and go, for messages in the system account. Any
// reactor calls.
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
  // Does anybody listen there? Else nobody need be told, and nothing be gathered for it.
  virtual bool wanted() const = 0;
  // `jwt` may be null.
  virtual void client_changed(ConnectionEvent::Kind kind, ConnectionSnapshot client,
                              const UserJwtFacts* jwt) = 0;
  // The auth callout in `account` was asked about a client that is refused. Call it whatever wanted() says.
  virtual void callout_refused(const std::string& account, ConnectionSnapshot client,
                               std::string reason) = 0;
  // [reactor 0] The "server" of a message that tells of something.
  virtual void write_stamp(proto::JsonWriter& json) = 0;
  // It has a client more, or one less.
  virtual void account_changed(const Account& account) = 0;
};

}  // namespace pipit
