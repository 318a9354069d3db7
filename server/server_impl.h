// Server::Impl: owns the broker, the reactors and the listeners; the start and stop order.
//
// Start: create() checks the options, binds the ports and recovers JetStream, so their errors come before any reactor
// runs. start() gives the listeners to reactor 0 and starts the threads.
//
// A stop begins with a task on reactor 0, whatever thread asks for it:
//   1. Listeners and monitoring close. The event SHUTDOWN is published, then the links to hubs close.
//   2. The threads of logins, bans and TLS handshakes end. Waiting pull requests get `409 Server Shutdown`.
//   3. Clients are closed on all reactors, after a short time to flush what is pending.
//   4. JetStream stops. Each reactor ends and closes its mailbox; then its loop ends, or leaves the host's loop.
//   5. After the last reactor, the store writes what is pending, closes its files and unlocks its folder.
//   6. Every `done` is called, and the thread that waits in stop() joins the others.
//
// Any thread may call it, except where a function says otherwise.
#pragma once
#include <algorithm>
#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <vector>

#include "pipit/server.h"
#include "server/auth/bans/bans.h"
#include "server/auth/jwt/claim_accounts.h"
#include "server/auth/jwt/operator_mode.h"
#include "server/auth/logins.h"
#include "server/broker/broker.h"
#include "server/drive.h"
#include "server/fronts/fronts.h"
#include "server/ingress/listener.h"
#include "server/jetstream_host/setup/jetstream_setup.h"
#include "server/leaf/remotes/hub_remotes.h"
#include "server/monitor/monitor_http.h"
#include "server/monitor/overview.h"
#include "server/monitor/page_access.h"
#include "server/monitor/status_sources.h"
#include "server/monitor/system/claims_service.h"
#include "server/monitor/system/system_account.h"
#include "server/reactor_loop.h"
#include "server/start_gate.h"
#include "transport/platform/process.h"

namespace pipit {

class Server::Impl final : private BrokerOwner {
 public:
  // Like Server::create(), with the arguments of Broker.
  static Result<std::unique_ptr<Server>> create(Options options, int64_t health_minute_ns,
                                                uint64_t inherited_memory_limit = 0);
  static MemoryLedger& memory_of(Server& server) { return server.impl_->broker_.memory; }
  static Broker& broker_of(Server& server) { return server.impl_->broker_; }
  Impl(Options options, int64_t health_minute_ns, uint64_t inherited_memory_limit)
      : broker_(std::move(options), health_minute_ns, inherited_memory_limit) {}
  ~Impl() override;

  Result<void> bind();
  Result<void> start();
  void lame_duck(std::function<void()> done);
  void begin_stop(std::function<void()> done);
  Result<void> adopt(pipit_socket fd, std::span<const std::byte> read_already, WayIn way);
  Result<std::shared_ptr<ClientLink>> connect(const ClientOptions& options);
  void connect(const ClientOptions& options,
               std::function<void(Result<std::shared_ptr<ClientLink>>)> done);

  Result<void> reload_certificates();
  Result<void> reload(Options options, std::function<void()> done);

  Drive& drive() { return *drive_; }
  int port(WayIn way) const { return listeners_.port(way); }
  int listener_port(size_t index) const;
  std::vector<LeafnodeInfo> unconnected_remotes() { return remotes_->unconnected(); }
  std::vector<OutboxInfo> outboxes() { return remotes_->outboxes(); }
  const Broker& broker() const { return broker_; }
  Broker& broker() { return broker_; }
  // A reactor lives on the calling thread.
  bool here() const {
    return std::any_of(loops_.begin(), loops_.end(), [](const auto& loop) { return loop->here(); });
  }
  int monitor_port() const { return monitor_.port(); }
  int pid() const { return pid_; }

 private:
  enum class State : uint8_t { bound, running, stopping, stopped };

  // BrokerOwner
  void on_accounts_changed() override;
  void on_streams_opened(const std::string& account) override;
  void on_last_client_gone() override;
  std::string guard_consumer(const std::string& account, std::string_view stream,
                             std::string_view consumer) override;

  // `misfit`: a memory_misfit(), which only an inherited limit lets pass.
  void warn_of(const std::string& misfit);
  // [the reactor of `front`]
  void add_parts(fronts::Front& front);
  ReactorLoop& least_loaded();
  void place(Arrival&& arrival);
  // A client whose credentials are checked.
  Result<std::shared_ptr<ClientLink>> admit(const ClientOptions& options,
                                            std::shared_ptr<const LoginGrant> grant);
  void close_listeners(bool monitor);
  void stop_serving();
  void on_reactors(const std::function<void(size_t reactor)>& step,
                   const std::function<void()>& then);
  void stop_reactors();
  void reactor_gone();
  void last_gone();
  // [any thread] Calls `use` unless there is no JetStream, or none any more.
  void with_jetstream(const std::function<void(js::JetStream&)>& use);
  void close_jetstream();

  const int pid_ = net::process_id();
  Broker broker_;
  const net::WsHandshakeRules page_rules_ = page_handshake_rules(broker_.options);
  // Endpoints use these until their reactor is destroyed.
  Logins logins_{broker_};
  Bans bans_{broker_};
  fronts::Fronts fronts_{broker_, [this](fronts::Front& front) { add_parts(front); }};
  Listeners listeners_{broker_.options};
  LeafDirectory leaves_;
  std::shared_ptr<mqtt::Service> mqtt_;  // null: MQTT is off
  StartGate gate_;
  ReactorLoops loops_;
  StatusSources status_{broker_, listeners_};
  MonitorHttp monitor_{status_};
  std::unique_ptr<Drive> drive_;
  std::atomic<size_t> next_{0};  // where equal loads go
  std::atomic<size_t> reactors_left_{0};
  std::mutex reload_mutex_;  // one at a time
  std::mutex mutex_;         // of what follows
  State state_ = State::bound;
  bool all_run_ = false;  // every reactor is turned, or will be
  std::vector<std::function<void()>> stop_done_;
  std::function<void()> lame_duck_done_;
  std::shared_ptr<ClaimsService> claims_service_;  // null: no operators
  std::unique_ptr<SystemAccount> system_;
  std::unique_ptr<HubRemotes> remotes_;
  std::unique_ptr<Overview> overview_;  // null: there is no monitoring port and no log
  std::mutex jetstream_mutex_;  // of jetstream_, once the reactors run, except on their threads
  JetStreamOwner jetstream_;    // the first to go: it has the reactors do things
};

}  // namespace pipit
