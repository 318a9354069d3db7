// Scans all clients in small batches, so that no reactor stalls, and returns the requested ones.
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

// The sort key for clients, in descending order.
enum class ClientOrder : uint8_t { unsent, in, out, rtt, subscriptions, age, peak };
// Parses a `sort` value of /overviewz. Returns nullopt for an unknown name.
std::optional<ClientOrder> client_order(std::string_view name);

struct ClientsWanted {
  ClientOrder order = ClientOrder::unsent;
  size_t most = 10;
  // Selects clients that recently had at least this many bytes pending, or that lost messages.
  uint64_t peak_from = 0;
  std::string text;  // only clients with this in their name, user, account or address; empty: all
};

// Whether the name, user, account or address of a client or link contains `text`, which is in lower case.
bool has_text(const ConnectionSnapshot& client, const std::string& text);

struct ClientsSeen {
  uint64_t clients = 0;                      // counts all clients, including those outside `top`
  Traffic traffic;                           // totals since startup
  std::vector<Traffic> traffic_of_accounts;  // by Account::index
  SubjectTally unheard, forbidden;           // as in ReactorCounters
  uint64_t longest_turn_us = 0;              // the maximum over all reactors
  std::vector<ConnectionSnapshot> top;       // sorted
};

// [any thread] Calls `then` on reactor 0. It is never called if the server stops first.
void scan_clients(Broker& broker, ClientsWanted wanted, std::function<void(ClientsSeen)> then);

}  // namespace pipit
