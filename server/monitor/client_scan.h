// Looks at all clients, some hundred at a time, so that no reactor is held up, and returns only those that are wanted.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/broker/stats.h"

namespace pipit {

struct Broker;

// What clients are sorted by, the highest first.
enum class ClientOrder : uint8_t { unsent, in, out, rtt, subscriptions, age, peak };
// By the names that /overviewz takes; nothing: it is none of them.
std::optional<ClientOrder> client_order(std::string_view name);

struct ClientsWanted {
  ClientOrder order = ClientOrder::unsent;
  size_t most = 10;
  // Only clients for which this many bytes have waited in the server lately, or for which messages were dropped.
  uint64_t peak_from = 0;
  std::string text;  // only clients with this in their name, user, account or address; empty: all
};

// Whether the name, user, account or address of a client or link contains `text`, which is in lower case.
bool has_text(const ConnectionSnapshot& client, const std::string& text);

struct ClientsSeen {
  uint64_t clients = 0;                      // all, not only those in `top`
  Traffic traffic;                           // since the start
  std::vector<Traffic> traffic_of_accounts;  // by Account::index
  SubjectTally unheard, forbidden;           // as in ReactorCounters
  uint64_t longest_turn_us = 0;              // of all reactors
  std::vector<ConnectionSnapshot> top;       // sorted
};

// [any thread] Calls `then` on reactor 0. It is never called if the server stops first.
void scan_clients(Broker& broker, ClientsWanted wanted, std::function<void(ClientsSeen)> then);

}  // namespace pipit
