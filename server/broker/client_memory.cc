#include "server/broker/client_memory.h"

#include <algorithm>
#include <utility>

#include "protocol/quote.h"
#include "protocol/subject.h"
#include "protocol/to_size.h"
#include "server/accounts/permission_set.h"
#include "server/broker/endpoint.h"
#include "server/buffers/budget/limit_sizes.h"
#include "server/buffers/memory/estimates.h"

namespace pipit {
namespace {

// A subscription's share of its connection's table and of the trie's tables.
constexpr size_t kSubscriptionTables = 72;
constexpr size_t kTrieNode = 64;
// The memory of a connection's owner object and of its entry in ClientMemory.
constexpr size_t kMemoryOfOwner = 256;
constexpr uint32_t kStepOfClient = 256;
constexpr size_t kMemoryOfEndpoint = 1792, kMemoryOfWebStream = 512;
static_assert(kMemoryOfEndpoint + kMemoryOfWebStream + kMemoryOfOwner == kMemoryOfConnection);

// Returns the memory that a client uses besides its endpoint, regardless of its login.
size_t fixed_bytes(const Endpoint& client) {
  return kMemoryOfOwner + (client.way().transport == Transport::websocket ? kMemoryOfWebStream : 0);
}

size_t record_bytes(size_t text_bytes) {
  return heap_bytes(sizeof(SubscriptionRecord) + text_bytes) + kSubscriptionTables;
}

size_t record_bytes(const SubscriptionRecord& sub) {
  return record_bytes(size_t{sub.subject_size} + sub.queue_size + sub.sid_size);
}

// Where the trie's growth is not remembered, a subscription counts as one leaf.
size_t usual_bytes(const SubscriptionRecord& sub) {
  return record_bytes(sub) + kTrieNode + sub.subject_size + sub.queue_size;
}

// History and presence count their readers themselves.
size_t reader_bytes(const SubscriptionRecord& sub, bool is_served) {
  return is_served ? kMemoryOfReader + sub.subject_size : 0;
}

// What is stored may leave nothing free after a start under a lower limit. Some devices have to get in, because only they can
// acknowledge their messages and delete their sessions.
bool is_within_floor(const MemoryUse& use, size_t bytes, uint64_t floors = 1) {
  return use.bytes_of(MemoryKind::connections) + use.bytes_of(MemoryKind::subscriptions) + bytes <
         floors * sizes::kLeastClients.of(use.limit);
}

std::string refusal_of(const MemoryOwner& owner, bool has_room, size_t bytes,
                       const ClientMemory::Exemption& is_exempt) {
  return has_room || is_within_floor(owner.use(), bytes) || is_exempt() ? std::string()
                                                                        : owner.refuse(bytes);
}

}  // namespace

struct ClientMemory::Client {
  MemoryCharge charge;               // the client's total memory
  std::vector<uint32_t> trie_bytes;  // by the slot of a subscription
  size_t stream_bytes = 0, text_bytes = 0;
  bool is_visitor = false;
};

ClientMemory::ClientMemory(MemoryLedger& ledger)
    : ledger_(ledger),
      endpoints_(ledger, MemoryKind::connections),
      tls_(ledger, MemoryKind::connections),
      texts_(ledger, MemoryKind::connections),
      subscriptions_(ledger, MemoryKind::subscriptions),
      handshakes_(ledger.arrivals(), MemoryKind::attributed, 0),
      heads_(ledger.request_heads(), MemoryKind::connections) {}

ClientMemory::~ClientMemory() = default;

ClientMemory::Client* ClientMemory::find(const Endpoint& endpoint) const {
  return endpoint.slot() < clients_.size() ? clients_[endpoint.slot()].get() : nullptr;
}

std::shared_ptr<MemoryOwner> ClientMemory::owner_of(const Endpoint& client) const {
  const Client* const known = find(client);
  return known == nullptr ? nullptr : known->charge.owner();
}

void ClientMemory::set_text_bytes(Client& client, size_t bytes) {
  const size_t before = std::exchange(client.text_bytes, bytes);
  for (MemoryCharge* const charge : {&texts_, &client.charge})
    charge->set(to_size(charge->bytes()) - before + bytes);
}

// ---- Logins.

std::string ClientMemory::open(const Endpoint& client, const Exemption& is_exempt) {
  if (ledger_.limit() == 0) return {};
  const std::shared_ptr<MemoryOwner>& owner = ledger_.arrivals();
  const bool has_room = owner->may_grow(kMemoryOfConnection);
  if (client.slot() >= clients_.size()) clients_.resize(client.slot() + 1);
  clients_[client.slot()] = std::make_unique<Client>();
  Client& made = *clients_[client.slot()];
  made.charge = MemoryCharge(owner, MemoryKind::attributed, kStepOfClient);
  made.charge.add(kMemoryOfEndpoint);
  set_text_bytes(made, fixed_bytes(client));
  return refusal_of(*owner, has_room, kMemoryOfConnection, is_exempt);
}

std::string ClientMemory::await_login(const Endpoint& client, size_t bytes,
                                      const Exemption& is_exempt) {
  Client* const known = find(client);
  if (known == nullptr || client.is_leaf()) return {};
  // An HTTP connection may still be charged to the user of its last request.
  const MemoryOwner& owner = *ledger_.arrivals();
  std::string refusal = refusal_of(owner, owner.may_grow(bytes), bytes, is_exempt);
  if (refusal.empty()) set_text_bytes(*known, fixed_bytes(client) + bytes);
  return refusal;
}

std::string ClientMemory::log_in(const Endpoint& client, const Login& login,
                                 const Exemption& is_exempt) {
  Client* const known = find(client);
  if (known == nullptr || client.is_leaf()) return {};
  const std::string& account = client.account().name;
  std::shared_ptr<MemoryOwner> owner = known->charge.owner();
  if (!login.identity.empty())
    owner = ledger_.owner_of_user(account, login.identity);
  else if (!known->is_visitor || owner->account() != account)
    owner = ledger_.new_owner(account, "client " + std::to_string(client.number()));

  const uint64_t before = owner == known->charge.owner() ? known->charge.bytes() : 0;
  // A user's name is also in its owner, and in the table of owners.
  set_text_bytes(*known, fixed_bytes(client) + login.text_bytes +
                             (login.identity.empty() ? 0 : 128 + 2 * login.identity.size()));
  known->charge.set(to_size(known->charge.bytes()) + login.stream_bytes -
                    std::exchange(known->stream_bytes, login.stream_bytes));
  const std::shared_ptr<const PermissionSet> rights = client.rights().shared();
  const size_t bytes = to_size(known->charge.bytes() - std::min(before, known->charge.bytes())) +
                       (rights == nullptr ? 0 : rights->unowned_bytes());
  const bool has_room = owner->bytes() == 0 ? owner->may_start(bytes) : owner->may_grow(bytes);
  if (std::string refusal = refusal_of(*owner, has_room, bytes, is_exempt); !refusal.empty())
    return refusal;
  if (rights != nullptr) rights->offer_owner(owner);
  known->charge.set_owner(std::move(owner));
  known->is_visitor = login.identity.empty();
  return {};
}

void ClientMemory::forget(const Endpoint& endpoint) {
  Client* const known = find(endpoint);
  if (known == nullptr) return;
  set_text_bytes(*known, 0);
  clients_[endpoint.slot()].reset();
}

// ---- Subscriptions.

std::string ClientMemory::check_subscription(const Endpoint& client, size_t text_bytes) {
  const Client* const known = find(client);
  if (known == nullptr) return {};
  // Where no login is needed, a client may subscribe without a CONNECT.
  if (known->charge.owner() == ledger_.arrivals()) (void)log_in(client, {}, [] { return true; });
  const size_t bytes = record_bytes(text_bytes) + kTrieNode + text_bytes;
  const MemoryOwner& owner = *known->charge.owner();
  // Logins end at the floor. A device that got in below it still needs the filters of its session to acknowledge.
  constexpr size_t kOfFewSubscriptions = 16 * 1024;
  return refusal_of(owner, owner.may_grow(bytes), bytes, [&] {
    return known->charge.bytes() - known->stream_bytes < kOfFewSubscriptions &&
           is_within_floor(owner.use(), bytes, 2);
  });
}

void ClientMemory::add_subscription(const Endpoint& endpoint, const SubscriptionRecord& sub,
                                    bool is_served) {
  // Not the owner of the link's backlog: each upload takes that one to its threshold, and interest is announced only once.
  if (endpoint.is_leaf() && ledger_.limit() != 0 && find(endpoint) == nullptr) {
    if (endpoint.slot() >= clients_.size()) clients_.resize(endpoint.slot() + 1);
    clients_[endpoint.slot()] = std::make_unique<Client>();
    clients_[endpoint.slot()]->charge =
        MemoryCharge(ledger_.new_owner(endpoint.account().name,
                                       "the interest of the link to " +
                                           proto::quoted(endpoint.details().display_name())),
                     MemoryKind::attributed, kStepOfClient);
  }
  Client* const known = find(endpoint);
  if (known == nullptr) return subscriptions_.add(usual_bytes(sub));
  if (sub.slot >= known->trie_bytes.size()) known->trie_bytes.resize(sub.slot + 1);
  subscriptions_.add(record_bytes(sub));
  known->charge.add(record_bytes(sub) + reader_bytes(sub, is_served));
}

void ClientMemory::add_to_trie(const Endpoint& endpoint, const SubscriptionRecord& sub,
                               size_t bytes) {
  Client* const known = find(endpoint);
  if (known == nullptr) return;
  // Cap the charge: a table that doubles serves many subscriptions, each already charged for it.
  bytes = std::min(bytes, (proto::count_tokens(sub.subject()) + 3) * kTrieNode +
                              2 * (size_t{sub.subject_size} + sub.queue_size));
  known->trie_bytes[sub.slot] += static_cast<uint32_t>(bytes);
  subscriptions_.add(bytes);
  known->charge.add(bytes);
}

void ClientMemory::remove_subscription(const Endpoint& endpoint, const SubscriptionRecord& sub,
                                       bool is_served) {
  Client* const known = find(endpoint);
  if (known == nullptr) return subscriptions_.remove(usual_bytes(sub));
  const size_t bytes = record_bytes(sub) + std::exchange(known->trie_bytes[sub.slot], 0);
  subscriptions_.remove(bytes);
  known->charge.remove(bytes + reader_bytes(sub, is_served));
  if (endpoint.subscriptions().size() == 1) known->trie_bytes = std::vector<uint32_t>();
}

// ---- Streams.

void ClientMemory::count_endpoints(size_t count) { endpoints_.set(count * kMemoryOfEndpoint); }

void ClientMemory::count_tls(size_t streams, size_t handshakes) {
  handshakes = std::min(handshakes, streams);
  tls_.set(to_size(streams * kMemoryOfTls + handshakes * kMemoryOfTlsHandshake));
  handshakes_.set(to_size(handshakes * (kMemoryOfTls + kMemoryOfTlsHandshake)));
}

bool ClientMemory::admits_handshake() const {
  constexpr uint64_t kBytes = kMemoryOfTls + kMemoryOfTlsHandshake;
  if (ledger_.arrivals()->may_grow(kBytes)) return true;
  (void)ledger_.arrivals()->refuse(kBytes);
  return false;
}

}  // namespace pipit
