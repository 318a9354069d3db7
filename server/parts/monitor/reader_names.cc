#include "server/parts/monitor/reader_names.h"

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/broker/broker.h"
#include "server/broker/interfaces/session_reports.h"
#include "server/broker/reactor.h"

namespace pipit {
namespace {

constexpr size_t kReadersShown = 8;

// A client's slot, and the consumer that it reads.
struct ReaderPlace {
  uint32_t slot;
  size_t consumer;
};
struct ReaderSearch {
  StoreSample store;
  std::function<void(StoreSample)> then;
  // Indexed by reactor. Each reactor fills in the names of its own clients.
  std::vector<std::vector<ReaderPlace>> places;
  std::vector<std::vector<std::string>> names;
  std::atomic<size_t> missing{0};
};

void finish_search(ReaderSearch& search) {
  for (size_t reactor = 0; reactor < search.places.size(); ++reactor)
    for (size_t i = 0; i < search.names[reactor].size(); ++i) {
      std::vector<std::string>& readers =
          search.store.behind[search.places[reactor][i].consumer].readers;
      std::string& name = search.names[reactor][i];
      if (!name.empty() && readers.size() < kReadersShown &&
          std::ranges::find(readers, name) == readers.end())
        readers.push_back(std::move(name));
    }
  search.then(std::move(search.store));
}

void find_places(const Broker& broker, ReaderSearch& search) {
  const auto add = [&search](const router::SubRef& ref, size_t consumer) {
    if (ref.reactor < search.places.size() && ref.import == 0)
      search.places[ref.reactor].push_back({ref.connection, consumer});
  };
  for (size_t i = 0; i < search.store.behind.size(); ++i) {
    ConsumerSample& consumer = search.store.behind[i];
    const Account* const account = broker.accounts.find(consumer.account);
    if (account == nullptr) continue;
    for (const std::string& subject : consumer.reader_subjects) {
      const router::MatchRef found = account->interest.match(subject);
      if (!found) continue;
      if (!found->plain.empty() || !found->groups.empty()) consumer.has_listener = true;
      for (const router::SubRef& ref : found->plain) add(ref, i);
      for (const router::QueueGroup& group : found->groups)
        for (const router::SubRef& ref : group.members) add(ref, i);
    }
  }
}

}  // namespace

void name_readers(Broker& broker, StoreSample store, std::function<void(StoreSample)> then) {
  const auto search = std::make_shared<ReaderSearch>();
  search->store = std::move(store);
  search->then = std::move(then);
  search->places.resize(broker.reactors.size());
  search->names.resize(broker.reactors.size());
  find_places(broker, *search);
  const auto asked = static_cast<size_t>(
      std::ranges::count_if(search->places, [](const auto& some) { return !some.empty(); }));
  if (asked == 0) return finish_search(*search);
  search->missing = asked;
  for (size_t i = 0; i < search->places.size(); ++i) {
    if (search->places[i].empty()) continue;
    Reactor* const reactor = broker.reactors[i];
    reactor->mailbox().post([&broker, search, reactor, i] {
      for (const ReaderPlace& place : search->places[i]) {
        const Endpoint* const client = reactor->at(place.slot);
        std::string name;
        if (client != nullptr && client->is_client() && !client->closing()) {
          const ConnectionSnapshot seen = client->snapshot(false);
          name = !seen.name.empty() ? seen.name : !seen.user.empty() ? seen.user : seen.ip;
        }
        search->names[i].push_back(std::move(name));
      }
      // acq_rel: the last reactor must see the writes of all others.
      if (search->missing.fetch_sub(1, std::memory_order_acq_rel) == 1)
        broker.reactors[0]->mailbox().post([search] { finish_search(*search); });
    });
  }
}

void name_sessions(const mqtt::SessionReports& service, StoreSample& store) {
  std::map<std::string_view, std::vector<ConsumerSample*>> of_accounts;
  for (ConsumerSample& each : store.behind)
    if (each.owner == StreamOwner::mqtt) of_accounts[each.account].push_back(&each);
  for (const auto& [account, consumers] : of_accounts) {
    std::vector<std::string_view> queues;
    queues.reserve(consumers.size());
    for (const ConsumerSample* const each : consumers) queues.emplace_back(each->name);
    std::vector<mqtt::SessionClient> clients = service.clients_of_queues(account, queues);
    for (size_t i = 0; i < consumers.size(); ++i) {
      consumers[i]->mqtt_client = std::move(clients[i].id);
      consumers[i]->is_absent = clients[i].is_absent;
    }
  }
}

}  // namespace pipit
