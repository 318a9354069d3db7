// InterestUpdates: reports subscriptions that begin and end on this reactor to the reactors that have leaf links.
//
// The reports travel in the mailbox, between the messages. So another server is informed of an inbox before it receives
// the request that names it, whatever reactors the client and the link live on.
//
// The first link of an account on a reactor makes all reactors report the subscriptions that are there already, some
// thousand in each turn. Meanwhile changes are reported of what was reported.
//
// One for each reactor, on its thread.
#pragma once
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "server/accounts/account.h"
#include "server/leaf/interest_table.h"

namespace pipit {

class Endpoint;
struct MailItem;
class Reactor;

// A subscription that has begun, ended, or changed its number of members.
struct InterestChange {
  std::string_view subject, queue;
  uint32_t endpoint = 0, sub = 0;  // slots on this reactor
  uint64_t link = 0;               // 0: of a client or stream; else of this leaf link
  uint32_t members = 0;            // present number; 0: it has ended
};

class InterestUpdates {
 public:
  explicit InterestUpdates(Reactor& reactor) : reactor_(reactor) {}

  // Costs a comparison in a server without leaf links.
  void changed(const Account& account, const InterestChange& change) {
    if (!readers_.empty()) [[unlikely]]
      tell(account, change);
  }
  // Whether this server has or had leaf links.
  bool has_readers() const { return !readers_.empty(); }
  // Whether any reactor has leaf links of `account`.
  bool is_read(const Account& account) const {
    return account.index < readers_.size() && readers_[account.index] != 0;
  }
  // The subscriptions of `account` on all reactors. The first call requests them from all reactors, whose answers arrive
  // by mail; see InterestTable::complete(). Do not call it inside a delivery.
  InterestTable& table(const Account& account);
  // Handles a report of another reactor.
  void take(const MailItem& item);

 private:
  struct Scan {  // of the subscriptions that were there before the first link
    const Account* account;
    uint16_t reader;
    uint32_t endpoint = 0, sub = 0;  // the next ones
  };

  void tell(const Account& account, const InterestChange& change);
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
