#include "server/broker/reactor_snapshots.h"

#include <atomic>
#include <cstddef>
#include <memory>
#include <utility>

#include "server/broker/broker.h"
#include "server/broker/reactor.h"

namespace pipit {
namespace {

constexpr size_t kSlotsOfASum = 512;  // in one turn of a reactor

struct SnapshotCollection {
  SnapshotCollection(Broker& shared, const SnapshotRequest& wanted,
                     std::function<void(std::vector<ReactorSnapshot>)> next)
      : broker(shared), request(wanted), then(std::move(next)) {}

  Broker& broker;
  const SnapshotRequest request;
  const std::function<void(std::vector<ReactorSnapshot>)> then;
  std::vector<ReactorSnapshot> snapshots = std::vector<ReactorSnapshot>(broker.reactors.size());
  std::atomic<size_t> missing{broker.reactors.size()};
};

// Scrapes come all the time, so their sums are made in steps. Lists and the counts of other pages are of one moment.
void collect_from(const std::shared_ptr<SnapshotCollection>& all, size_t index, size_t slot) {
  Reactor& reactor = *all->broker.reactors[index];
  ReactorSnapshot& own = all->snapshots[index];
  if (slot == 0) own = reactor.snapshot_of_counters(all->request);
  const size_t count = all->request.sums ? kSlotsOfASum : reactor.slot_count();
  if (const size_t next = reactor.add_connections(own, all->request, slot, count); next != 0) {
    reactor.mailbox().post([all, index, next] { collect_from(all, index, next); });
    return;
  }
  // acq_rel: the last reactor must see what all others stored.
  if (all->missing.fetch_sub(1, std::memory_order_acq_rel) > 1) return;
  all->broker.reactors[0]->mailbox().post([all] { all->then(std::move(all->snapshots)); });
}

}  // namespace

void collect_snapshots(Broker& broker, const SnapshotRequest& request,
                       std::function<void(std::vector<ReactorSnapshot>)> then) {
  const auto all = std::make_shared<SnapshotCollection>(broker, request, std::move(then));
  for (size_t i = 0; i < broker.reactors.size(); ++i)
    broker.reactors[i]->mailbox().post([all, i] { collect_from(all, i, 0); });
}

}  // namespace pipit
