// InterestUpdates: reports subscriptions that begin and end on this reactor to the reactors that have leaf links.
//
// The reports travel in the mailbox, between the messages. So another server is informed of an inbox before it receives
// the request that names it, whatever reactors the client and the link live on.
//
// An account's first link on a reactor makes all reactors report their existing subscriptions, a
// few thousand per turn. Meanwhile they report changes only for subscriptions that the scan has
// passed.
//
// One for each reactor, on its thread.
#pragma once
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "server/accounts/account.h"
#include "server/broker/extensions.h"
#include "server/parts/leaf/interest_table.h"

namespace pipit {

class Endpoint;
struct MailItem;
class Reactor;

class InterestUpdates final : public InterestObserver {
 public:
  // Returns the reactor's instance. The first call creates it, so a server without leaf links has
  // none.
  static InterestUpdates& of(Reactor& reactor);
  explicit InterestUpdates(Reactor& reactor) : reactor_(reactor) {}

  // InterestObserver
  bool observes(const Account& account) const override {
    return account.index < readers_.size() && readers_[account.index] != 0;
  }
  void changed(const Account& account, const InterestChange& change) override;
  void receive(const MailItem& item) override;

  // The subscriptions of `account` on all reactors. The first call requests them from all reactors, whose answers arrive
  // by mail; see InterestTable::complete(). Do not call it inside a delivery.
  InterestTable& table(const Account& account);

 private:
  struct Scan {  // iterates over the subscriptions that predate the first link
    const Account* account;
    uint16_t reader;
    uint32_t endpoint = 0, sub = 0;  // the next ones
  };

  void send(uint16_t reactor, const Account& account, const InterestChange& change);
  void send_complete(uint16_t reactor, const Account& account);
  void begin_to_tell(uint16_t reactor, const Account& account);
  void scan_on();
  bool scan(Scan& scan, size_t count);

  Reactor& reactor_;
  std::vector<uint64_t> readers_;  // by Account::index: a bit for each reactor that gets reports
  std::vector<std::unique_ptr<InterestTable>> tables_;  // by Account::index
  std::vector<Scan> scans_;
};

}  // namespace pipit
