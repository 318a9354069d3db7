// ClientEvents publishes connect and disconnect events, connection counts and server statistics in
// the system account. It collects nothing while that account has no listeners.
#pragma once
#include <atomic>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "server/broker/endpoint.h"
#include "server/broker/server_stamp.h"
#include "server/broker/system_events.h"
#include "server/parts/monitor/system/other_servers.h"

namespace pipit {

class AccountService;
struct StatusSources;

class ClientEvents final : public SystemEvents {
 public:
  ClientEvents(StatusSources& status, ServerStamp& stamp);
  ~ClientEvents() override;

  // [reactor 0, or before it runs] Sets the service that publishes the events.
  void use(AccountService& responder);
  // [reactor 0] Publishes the event "LAMEDUCK" or "SHUTDOWN". No event follows "SHUTDOWN".
  void tell_end(std::string_view what);
  // [reactor 0, also inside a delivery] Records an event received in the system account, possibly from another server.
  void note_event(std::string_view subject);

  // SystemEvents [any reactor]
  bool wanted() const override;
  void client_changed(ConnectionEvent::Kind kind, ConnectionSnapshot client,
                      const UserJwtFacts* jwt) override;
  void callout_refused(const std::string& account, ConnectionSnapshot client,
                       std::string reason) override;
  void account_changed(const Account& account) override;
  void write_stamp(proto::JsonWriter& json) override { stamp_.write(json); }

 private:
  void tell_client(ConnectionEvent::Kind kind, const ConnectionSnapshot& client,
                   const UserJwtFacts& jwt);
  std::string event_of(const ConnectionSnapshot& client, const UserJwtFacts& jwt, bool ended);
  void publish(std::string_view subject, std::string_view event);
  void tell_accounts();
  void tell_stats();
  void tell_stats_soon();
  void on_listeners_changed();
  void on_timer();

  StatusSources& status_;
  Broker& broker_;
  ServerStamp& stamp_;
  std::atomic<AccountService*> system_{nullptr};
  std::set<const Account*> changed_;  // accounts with unpublished connection counts
  bool is_collecting_ = false;        // tell_accounts() waits for a snapshot
  MemberTimer<ClientEvents> timer_;
  int64_t interval_ns_ = 0;  // between statistics events; 0: there are no listeners
  int64_t told_accounts_ns_ = 0;
  bool are_stats_due_ = false;  // tell_stats_soon() has armed the timer
  int64_t links_ = 0;           // the system account's last known leaf link count
  bool has_shut_down_ = false;
  OtherServers others_;
};

}  // namespace pipit
