#include "server/parts/leaf/interest_updates.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "server/broker/broker.h"
#include "server/broker/mqtt_subjects.h"
#include "server/broker/reactor.h"

namespace pipit {
namespace {

constexpr size_t kReportedPerTurn = 4096;
// In MailItem::tries of a report.
constexpr uint32_t kIsChange = 0, kIsComplete = 1;

}  // namespace

InterestUpdates& InterestUpdates::of(Reactor& reactor) {
  std::unique_ptr<InterestObserver>& observer = reactor.interest_observer();
  if (observer == nullptr) observer = std::make_unique<InterestUpdates>(reactor);
  return static_cast<InterestUpdates&>(*observer);
}

InterestTable& InterestUpdates::table(const Account& account) {
  if (tables_.size() <= account.index) tables_.resize(account.index + 1);
  std::unique_ptr<InterestTable>& table = tables_[account.index];
  if (table != nullptr) return *table;
  table = std::make_unique<InterestTable>(reactor_.broker().reactors.size());
  for (Reactor* const other : reactor_.broker().reactors)
    other->mailbox().post(
        [other, to = reactor_.index(), &account] { of(*other).begin_to_tell(to, account); });
  return *table;
}

void InterestUpdates::begin_to_tell(uint16_t reactor, const Account& account) {
  if (readers_.size() <= account.index) readers_.resize(account.index + 1);
  readers_[account.index] |= uint64_t{1} << reactor;
  scans_.push_back({&account, reactor});
  if (scans_.size() == 1) scan_on();
}

void InterestUpdates::scan_on() {
  if (!reactor_.mailbox().congested()) {
    Scan& first = scans_.front();
    if (!scan(first, kReportedPerTurn)) {
      send_complete(first.reader, *first.account);
      scans_.erase(scans_.begin());
    }
  }
  if (!scans_.empty()) reactor_.mailbox().post([this] { scan_on(); });
}

// False: nothing is left.
bool InterestUpdates::scan(Scan& scan, size_t count) {
  for (; scan.endpoint < reactor_.slot_count(); ++scan.endpoint) {
    const Endpoint* const endpoint = reactor_.at(scan.endpoint);
    if (endpoint == nullptr) continue;
    if (count == 0) return true;
    scan.sub = endpoint->subscriptions().visit_interest(
        *scan.account, scan.sub, count,
        [&](const InterestChange& change) { send(scan.reader, *scan.account, change); });
    if (scan.sub != 0) return true;
    count -= std::min(count, 1 + endpoint->subscriptions().size());
  }
  return false;
}

void InterestUpdates::changed(const Account& account, const InterestChange& change) {
  if (account.index >= readers_.size()) return;
  for (uint64_t left = readers_[account.index]; left != 0; left &= left - 1) {
    const auto reader = static_cast<uint16_t>(std::countr_zero(left));
    // A scan reports the current state of each subscription that it has not reached yet.
    const bool later = std::ranges::any_of(scans_, [&](const Scan& scan) {
      return scan.account == &account && scan.reader == reader &&
             std::pair(change.endpoint, change.sub) >= std::pair(scan.endpoint, scan.sub);
    });
    if (!later) send(reader, account, change);
  }
}

void InterestUpdates::send(uint16_t reactor, const Account& account, const InterestChange& change) {
  const std::string_view subject = change.subject, queue = change.queue;
  // Only other links get such copies from a link.
  if (change.link == 0 && subject.starts_with(kMqttQueued)) return;
  MailItem item;
  item.kind = MailItem::Kind::interest;
  item.tries = kIsChange;
  item.group = account.index;
  item.member = change.members;
  item.origin.cid = change.link;
  item.message.subject = subject;
  item.message.reply = queue;
  if (reactor == reactor_.index()) return receive(item);
  item.slab = net::make_slab(static_cast<uint32_t>(subject.size() + queue.size()));
  char* const text = reinterpret_cast<char*>(item.slab.bytes());
  std::memcpy(text, subject.data(), subject.size());
  if (!queue.empty()) std::memcpy(text + subject.size(), queue.data(), queue.size());
  item.message.subject = {text, subject.size()};
  item.message.reply = {text + subject.size(), queue.size()};
  reactor_.mailbox().send(reactor, std::move(item));
}

void InterestUpdates::send_complete(uint16_t reactor, const Account& account) {
  MailItem item;
  item.kind = MailItem::Kind::interest;
  item.tries = kIsComplete;
  item.group = account.index;
  if (reactor == reactor_.index())
    receive(item);
  else
    reactor_.mailbox().send(reactor, std::move(item));
}

void InterestUpdates::receive(const MailItem& item) {
  InterestTable& table = *tables_[item.group];
  if (item.tries == kIsComplete)
    table.complete_one();
  else if (item.origin.cid != 0)
    table.change_link(item.message.subject, item.message.reply, item.origin.cid, item.member);
  else
    table.change(item.message.subject, item.message.reply, item.member != 0);
}

}  // namespace pipit
