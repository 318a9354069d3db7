// ClientMemory: what the connections of one reactor hold with their logins and subscriptions, and for which owner.
//
// Until its login a connection belongs to MemoryLedger::arrivals(). Then it belongs to its user, or is an owner of its own if
// it is a visitor. Without a limit there are no owners, and nothing is refused. Used on the thread of its reactor.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "server/buffers/memory/ledger.h"

namespace pipit {

class Endpoint;
struct SubscriptionRecord;

class ClientMemory {
 public:
  // Called when memory is short. Returns true to admit the client anyway.
  using Exemption = std::function<bool()>;
  struct Login {
    std::string_view identity;  // empty: a visitor, who shares an identity with others or has none
    size_t stream_bytes = 0;    // of TLS and HTTP, which are counted elsewhere
    size_t text_bytes = 0;      // what the connection keeps of its CONNECT
  };

  explicit ClientMemory(MemoryLedger& ledger);
  ~ClientMemory();

  // ---- A client on a socket. Each returns the cause of a refusal, or nothing.
  std::string open(const Endpoint& client, const Exemption& is_exempt);
  // Charges `bytes` for the client's credentials until log_in().
  std::string await_login(const Endpoint& client, size_t bytes, const Exemption& is_exempt);
  // Call it once the account and the permissions of `client` are set.
  std::string log_in(const Endpoint& client, const Login& login, const Exemption& is_exempt);
  // Checks without charging. `text_bytes` is the size of the subject, queue and sid.
  std::string check_subscription(const Endpoint& client, size_t text_bytes);
  // Returns null if there is no memory limit, or the client has no owner.
  std::shared_ptr<MemoryOwner> owner_of(const Endpoint& client) const;

  // ---- Any endpoint.
  void add_subscription(const Endpoint& endpoint, const SubscriptionRecord& sub, bool is_served);
  // After add_subscription(): a trie has grown by `bytes` for it.
  void add_to_trie(const Endpoint& endpoint, const SubscriptionRecord& sub, size_t bytes);
  void remove_subscription(const Endpoint& endpoint, const SubscriptionRecord& sub, bool is_served);
  // Call it when the endpoint is destroyed.
  void forget(const Endpoint& endpoint);
  void count_endpoints(size_t count);

  // ---- Before a client is known.
  void count_tls(size_t streams, size_t handshakes);
  void count_request_heads(size_t bytes) { heads_.set(bytes); }
  // Returns false, and counts the refusal, if there is no memory for a handshake.
  bool admits_handshake() const;

 private:
  struct Client;

  Client* find(const Endpoint& endpoint) const;
  void set_text_bytes(Client& client, size_t bytes);

  MemoryLedger& ledger_;
  // Totals by memory kind. Each owner's share is also counted as MemoryKind::attributed.
  MemoryCharge endpoints_, tls_, texts_, subscriptions_;
  MemoryCharge handshakes_, heads_;
  std::vector<std::unique_ptr<Client>> clients_;  // by slot
};

}  // namespace pipit
