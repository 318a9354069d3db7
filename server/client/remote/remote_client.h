// RemoteClient: the ClientHome of a client over a socket. It has a thread and an event loop of its own, keeps one
// ServerConnection, and replaces it when it is lost.
//
// Reading only fills the inbox. All else happens in turn(), which runs before each poll: calls of other threads,
// callbacks, timers, and then one write for all of them. So a callback never runs inside a call of the stream.
//
// A PONG confirms that the server has processed everything before its PING. flush(), close(), and
// subscriptions with messages still in flight each wait for one.
#pragma once
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "pipit/connect.h"
#include "server/broker/endpoint.h"
#include "server/client/client_home.h"
#include "server/client/remote/reconnector.h"
#include "server/client/remote/server_connection.h"
#include "server/client/remote/server_pool.h"
#include "server/client/remote_state.h"
#include "transport/loop.h"

namespace pipit {

// The parts of a RemoteClient that are made before it, and outlive it.
struct RemoteSetup {
  ConnectOptions options;  // checked; times are bounded
  std::vector<LeafUrl> urls;
  OnResult<std::unique_ptr<Client>>::Function on_done;  // of connect(); null once it was called
  std::shared_ptr<RemoteState> state;
  std::shared_ptr<ClientLimits> limits;
  std::shared_ptr<Doorbell> doorbell;
  net::Loop loop;
  net::TimerHeap timers;
  ChunkPool chunks;
  net::TlsScratch tls_scratch;
};

class RemoteClient final : public ClientHome, private ServerConnection::Events {
 public:
  // The body of the home thread. Returns when the client has ended.
  static void run(RemoteSetup& setup, std::shared_ptr<ClientLink> link);
  ~RemoteClient() override;

  // ClientHome
  Result<void> publish(const Outgoing& out, const char* where) override;
  void subscribe(const std::shared_ptr<SubscriptionState>& state) override;
  void change(SubscriptionState& state) override;
  std::vector<std::shared_ptr<SubscriptionState>> live_subscriptions() const override;
  Result<void> flush_at_home(const char* where) override;
  void close_at_home() override {}  // turn() notices that the link is closed
  void send_now() override;
  void send_after_slice() override { has_batched_acks_ = true; }
  uint64_t bulk_bytes() override;
  void report_failure(const Error& error) override;

 private:
  struct Subscribed {
    std::shared_ptr<SubscriptionState> state;
    uint64_t received = 0;
    uint64_t received_before = 0;  // on earlier connections
    bool was_sent = false;         // on any connection
  };
  // A subscription that has ended, and still takes the messages that arrive before this PONG.
  struct Ending {
    uint64_t pong, sid;
  };
  // A flush(). When `requests` have left api_window_ it waits for `pong`, and then until `messages` have left inbox_.
  struct Fence {
    std::shared_ptr<FenceEnd> done;
    uint64_t number, requests;
    bool has_priority;  // it ends at `pong`
    uint64_t pong = 0;  // 0: no PING yet
    std::optional<uint64_t> messages = {};
  };

  RemoteClient(RemoteSetup& setup, std::shared_ptr<ClientLink> link);

  // ClientHome
  void send_copy(const Outgoing& out) override;
  void send_command(Command& command) override;
  void add_fence(std::shared_ptr<FenceEnd> done, uint64_t number, bool has_priority) override;
  void give_back(std::string_view reply) override;
  bool is_closing() const override { return closing_; }
  int64_t now_ns() const override { return now_ns_; }
  int64_t after(int64_t delay_ns) const override { return net::Loop::now_ns() + delay_ns; }

  // ServerConnection::Events
  void on_login() override;
  void on_message(const proto::LeafArgs& args, const net::SlabRef& slab) override;
  void on_pong() override;
  void on_info() override;
  void on_server_error(const Error& error) override;

  // remote_client.cc: the event loop's turn, and the connection life cycle.
  void turn();
  // Writes some of the outgoing bytes. Returns false if the socket accepted none.
  bool send();
  void prepare_sleep();
  bool is_connected() const { return connection_ != nullptr && connection_->is_logged_in(); }
  void look_after_connection();
  void begin_login(const Greeted& greeted);
  void on_timer();
  void on_attempt_failed(Error error);
  void on_lost(const Error& error);
  // Dials the current server of the pool after `pause_ns`; nullopt: closes the client.
  void go_on(std::optional<int64_t> pause_ns);
  void take_info();
  // Lets connect() return the client.
  void hand_over();
  void report_status();
  // Passes an error to status() and on_error.
  void report_error(const Error& error);
  // Without on_error, writes status_.last_error to stderr, after the words `what`.
  void write_outage(const char* what);
  void run_reports();
  void begin_close();
  // During close(), fails the connection if the server has read nothing for `timeout`.
  void check_progress();
  // Advances a close(). Returns true once the server has confirmed everything, or the connection is
  // lost.
  bool has_closed();
  void end();

  // remote_messages.cc: messages, subscriptions and fences.
  void take_calls();
  void run_callbacks();
  // Whether this turn only reads, because priority messages may wait in the socket behind those for slow callbacks.
  bool reads_ahead();
  void drop_message(const SubscriptionState& state, std::string_view subject);
  void send_subscription(Subscribed& subscribed);
  void send_max(const Subscribed& subscribed);
  void renew_subscriptions();
  // With `awaits_rest`, messages that are still in flight are delivered to the inbox.
  void end_subscription(uint64_t sid, bool awaits_rest);
  void release_endings(uint64_t pong);
  void refuse_subscriptions(std::string_view error);
  void refuse_publishes();
  // Returns the number of the PONG that will answer it.
  uint64_t send_ping();
  void advance_fences();
  void lose_fences();

  RemoteSetup& setup_;
  const ConnectOptions& options_;
  RemoteState& shared_;
  ServerPool pool_;
  Reconnector reconnector_;
  WireText out_;  // without a connection it has only publishes
  std::unique_ptr<ServerConnection> connection_;
  // Times the login, then the PING interval, and finally close().
  MemberTimer<RemoteClient> timer_{*this, &RemoteClient::on_timer};
  int64_t now_ns_ = net::Loop::now_ns(), connected_ns_ = 0;
  int64_t wakes_ns_ = net::TimerHeap::kNever;  // when the loop's timer fires
  ClientStatus status_;
  bool has_connected_ = false;
  bool with_tls_ = false;             // connection_ uses TLS
  std::optional<Error> first_error_;  // the most informative error of connect()
  std::deque<std::function<void()>> reports_;

  std::unordered_map<uint64_t, Subscribed> subscribed_;  // by sid
  uint64_t next_sid_ = 1;
  std::deque<Ending> endings_;
  std::deque<Fence> fences_;
  std::unordered_set<std::string> refused_subjects_;  // of this turn
  uint64_t last_ping_ = 0;                            // of send_ping() on this connection
  bool has_published_ = false;                        // since that PING
  bool is_slow_ = false;  // messages were dropped, and the inbox has not been empty since
  bool has_left_callbacks_ = false;  // the last turn could not run all that were queued
  bool has_batched_acks_ = false;    // in this slice of callbacks
  bool has_received_ = false;        // a message, since the last turn
  int64_t reads_until_ns_ = 0;       // see reads_ahead()
  uint64_t bulk_bytes_ = 0;
  bool closing_ = false;
  std::map<uint64_t, OpenTransfers::Purge> last_purges_;  // that close() still has to send
  uint64_t delivered_ = 0;  // ServerConnection::bytes_delivered() when close() last looked
  int quiet_checks_ = 0;    // checks since delivered_ last changed
};

}  // namespace pipit
