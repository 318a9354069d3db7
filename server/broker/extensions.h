// The interfaces by which the core calls the folders above it. It knows none of their classes.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/accounts/account.h"

namespace pipit {

struct MailItem;

// The server that owns a Broker.
class BrokerOwner {
 public:
  virtual ~BrokerOwner() = default;
  // [any thread] An account was configured while the server runs, and not by a reload.
  virtual void on_accounts_changed() = 0;
  // [any reactor] Broker::connections has fallen to 0.
  virtual void on_last_client_gone() = 0;
  // [not a reactor] See js::Settings::consumer_guard.
  virtual std::string guard_consumer(const std::string& account, std::string_view stream,
                                     std::string_view consumer) = 0;
};

// The part of a server that decides about logins.
class LoginService {
 public:
  virtual ~LoginService() = default;
  // [any thread] The name in the JWT of an account, which may be empty. Nothing: no such JWT was needed so far.
  virtual std::optional<std::string> name_in_jwt(const std::string& account) const = 0;
};

// The clients in the process that live on one reactor. Called on its thread.
class LocalClients {
 public:
  virtual ~LocalClients() = default;
  // Runs the calls of other threads, then callbacks.
  virtual void turn() = 0;
  // True if work is left for the next turn.
  virtual bool busy() const = 0;
  // True while the program is in a callback about a new client.
  virtual bool opening() const = 0;
  // Accepts no new clients from now on, and fails the requests of those that were not opened yet.
  virtual void shut() = 0;
};

// A subscription that has begun, ended, or changed its number of members.
struct InterestChange {
  std::string_view subject, queue;
  uint32_t endpoint = 0, sub = 0;  // slots on this reactor
  uint64_t link = 0;               // 0: of a client or stream; else of this leaf link
  uint32_t members = 0;            // present number; 0: it has ended
};

// Observes the subscriptions of one reactor. Called on its thread.
class InterestObserver {
 public:
  virtual ~InterestObserver() = default;
  // If false, changed() need not be called for this account.
  virtual bool observes(const Account& account) const = 0;
  virtual void changed(const Account& account, const InterestChange& change) = 0;
  // Handles the mail of the observer on another reactor.
  virtual void receive(const MailItem& item) = 0;
};

}  // namespace pipit
