// InprocClient: the Endpoint that is a Client of this program, on its reactor. Callbacks run between
// messages, never inside a delivery, because they may publish, subscribe and close.
#pragma once
#include <deque>
#include <list>
#include <memory>
#include <optional>
#include <vector>

#include "server/accounts/auth.h"
#include "server/broker/backpressure/conflation_queue.h"
#include "server/broker/backpressure/paused_publishers.h"
#include "server/broker/endpoint.h"
#include "server/client/callback_backlog.h"
#include "server/client/callback_pace.h"
#include "server/client/callback_slice.h"
#include "server/client/client_home.h"
#include "server/client/log_throttle.h"
#include "server/client/pause_watch.h"
#include "server/client/priority_subscriptions.h"

namespace pipit {

class InprocClient final : public Endpoint, public ClientHome {
 public:
  InprocClient(Reactor& reactor, uint32_t slot, std::shared_ptr<ClientLink> link);
  ~InprocClient() override;

  // Null: the client has not begun, or has ended.
  static InprocClient* of(const ClientLink& link) {
    return static_cast<InprocClient*>(link.client);
  }

  // ClientHome
  Result<void> publish(const Outgoing& out, const char* where) override;
  void subscribe(const std::shared_ptr<SubscriptionState>& state) override;
  void change(SubscriptionState& state) override;
  std::vector<std::shared_ptr<SubscriptionState>> live_subscriptions() const override;
  Result<void> flush_at_home(const char* where) override;
  void close_at_home() override;
  // Not from inside a delivery (the log callback).
  Result<void> check_call(const char* where) override;
  bool may_call() const override;
  uint64_t bulk_bytes() override;
  void report_failure(const Error& error) override;

  // InprocClients: what came by the link; true: more is waiting.
  bool run_commands();
  // At most `budget` callbacks, and what came by the link meanwhile. Says how many of both ran.
  size_t run_callbacks(size_t budget);
  // After add_full(): runs the callbacks for which publishers wait, however many that are.
  void work_off_backlog();
  bool waiting() const {
    return !inbox_.empty() || !priority_inbox_.empty() || closing_ || has_notices();
  }
  // Its callbacks have used up their time for this turn (CallbackPace).
  bool is_out_of_time() const;
  // A slow consumer gets one row of callbacks in a turn, so that it does not set the pace of its reactor.
  bool is_slow() const { return backlog_.is_slow(); }
  ClientLink& link() const { return *link_; }
  bool ended() const { return finished_; }
  // InprocClients' mark.
  bool due = false;

  // LastCalls: the numbers of all calls and messages that the client has got so far.
  struct Position {
    uint64_t calls = 0, messages = 0, priority_messages = 0;
  };
  Position position() {
    return {commands_run_ + link_->calls().count(), inbox_.pushed(), priority_inbox_.pushed()};
  }
  // Runs the queued calls up to `until`. From now on they wait neither for a subscriber that is behind nor for a link, and
  // without `may_wait` for nothing. True: they have run, and so have the callbacks unless it may not wait.
  bool finish_calls(Position until, bool may_wait);
  // Refuses further calls, runs all that were accepted, and closes the client.
  void close_after_calls();

  Delivered deliver(const router::SubRef& ref, const proto::Message& message,
                    const net::SlabRef& slab, uint64_t origin_cid) override;
  // has_room() for a history subscription. Only the history messages in its own inbox count.
  bool has_room_for_history(const router::SubRef& ref, size_t bytes);
  void stall(Delivered why, const Origin& receiver) override;
  void wait_for_link(const Origin& receiver) override;
  void link_has_room(const Origin& receiver) override;
  bool send_no_responders(const router::SubRef& ref, const proto::Message& message) override;
  void flush() override;
  void report_error(std::string_view text) override;
  bool send_lame_duck() override { return false; }
  void on_settings(const Settings& before) override;
  void check_login() override { arm_expiry(); }
  void on_clock_step() override { arm_expiry(); }
  void arm_expiry();

 private:
  // A flush() that came through the queue. It is done when that many entries have left the inboxes and api_window_.
  struct Fence {
    uint64_t messages, priority_messages, requests;
    uint64_t late;  // Late::number of the last message that has to move to inbox_ first; 0: none
    std::shared_ptr<FenceEnd> done;  // for a thread that waits; null: the order `number` calls back
    uint64_t number;
  };

  // Endpoint
  void pause_publisher(const Origin& publisher) override;
  void on_paused() override {}
  void on_resumed() override;
  void on_close() override;
  void on_removed(const SubscriptionRecord& sub) override;
  // The next turn empties the priority inbox, so closing the client for it would gain nothing.
  ClientBacklog backlog() const override { return {pending_bytes() - priority_inbox_.bytes(), 0}; }
  void count_buffers() override;
  size_t pending_bytes() const override {
    return inbox_.bytes() + priority_inbox_.bytes() + (late_ == nullptr ? 0 : late_->bytes());
  }

  // ClientHome
  void send_copy(const Outgoing& out) override;
  void send_command(Command& command) override;
  void add_fence(std::shared_ptr<FenceEnd> done, uint64_t number, bool has_priority) override;
  void give_back(std::string_view reply) override;
  void make_due() override;
  void before_callbacks() override;
  void on_due(uint64_t number) override;
  bool is_closing() const override { return closing_; }
  int64_t now_ns() const override;
  int64_t after(int64_t delay_ns) const override;

  // The token by which it logged in has expired.
  void on_expiry() { close(proto::CloseReason::auth_expired); }
  void take_rights();
  // inproc_commands.cc. The most commands of other threads that run in a row, so that one client does not hold up the others.
  static constexpr uint64_t kCommandsInRow = 512;
  // Whether the next row of a burst lets the callbacks of earlier messages run first.
  bool yields_to_callbacks();
  // Runs the oldest `most` of the queued commands, in a call at home or in a turn.
  void take_commands(bool in_call, uint64_t most = kCommandsInRow);
  // Whether queued calls have to wait.
  bool is_held() const;
  // May a call at home publish? It cannot wait, so a full mailbox or inbox does not stop it at once.
  bool may_publish() const { return !pauses().any() || may_publish_ahead(); }
  // inproc_backlog.cc
  bool may_publish_ahead() const;
  // The most bytes by which an inbox that has paused this client is now too full; 0 if they only throttle. SIZE_MAX: one is on
  // another reactor.
  size_t excess_of_awaited() const;
  bool awaits_full_inbox() const { return full_inboxes_ > 0 && excess_of_awaited() > 0; }
  void limit_backlog();
  void list_as_full();
  // After callbacks: lets publishers go on, unless the inbox is still full.
  void check_backlog();
  friend class Endpoint;
  static constexpr bool kByWire = false;
  void refuse_publish(const proto::Message& message, bool by_rights) override;
  void send(const proto::Message& message, const net::SlabRef& slab);
  // inproc_slow.cc. True: callbacks are behind, and a copy waits in late_.
  bool keep_late(const router::SubRef& ref, const SubscriptionRecord& sub,
                 const proto::Message& message);
  // run_callback() for a client with late_ or a full inbox, which is charged for the time.
  void run_paced(Inbox::Entry& entry);
  // After `ran` callbacks: moves a portion from late_ to the inbox, if the last one has left it.
  void catch_up(size_t ran);
  // False: messages from before the fence still wait in late_.
  bool has_caught_up_with(Fence& fence) const;
  // Those of the subscription in `slot`, and what waits before them.
  void take_late_of(uint32_t slot);
  void take_late();
  // deliver() for the priority inbox, whose limits do not depend on the callbacks.
  Delivered deliver_priority(SubscriptionRecord& sub, const proto::Message& message,
                             const net::SlabRef& slab, uint64_t origin_cid);
  // Queues a message for which `inbox` has room.
  void accept(ClientInbox& inbox, SubscriptionRecord& sub, const proto::Message& message,
              const net::SlabRef& slab);
  // Consumers pause while their backlog is larger.
  size_t pause_limit() const;
  // check_pending() for a reply. If there is no room for it, its request fails, and the client stays open.
  Delivered judge_reply(const proto::Message& reply, size_t queued_bytes);
  void end();

  // inproc_errors.cc. Notices are the calls of on_error, and the completions that had to wait for a slice.
  bool has_notices() const { return !errors_.empty() || !completions_.empty(); }
  void run_notices();
  void run_completion(uint64_t number);
  // Passes an error to status(), and to on_error or stderr.
  void queue_error(const Error& error);
  void report_close();
  // Reads the clock after a callback, and warns if that has blocked. `subject` may be empty.
  void measure_callback(std::string_view subject);
  void warn_of_blocking(CallbackSlice::Timed timed, std::string_view subject);
  // check_pending() for a client that may drop messages instead of being closed. Returns nothing if the message was dropped
  // and still counts as delivered, as it does for a socket client.
  std::optional<Delivered> judge_overload(SubscriptionState& state, const proto::Message& message,
                                          size_t pending);
  bool may_drop(const SubscriptionState& state, std::string_view subject) const;
  void note_drop(SubscriptionState& state);

  enum class Ending : uint8_t { no, patient, hurried };  // see finish_calls()

  PausedPublishers paused_;                            // consumers, for pause_limit()
  PausedPublishers awaiting_callbacks_;                // while backlog_ pauses them
  PausedPublishers awaiting_priority_;                 // until the priority inbox has run
  std::shared_ptr<PrioritySubscriptions> priorities_;  // null without a memory limit
  CallbackBacklog backlog_;
  CallbackSlice& slice_;
  std::list<Error> errors_;          // for on_error
  std::list<uint64_t> completions_;  // numbers of orders
  LogThrottle blocking_warnings_{1}, error_lines_{100};
  bool has_filled_priority_ = false;  // from deliver() to the pause_publisher() that follows
  bool has_left_callbacks_ = false;   // the last batch could not run all that were queued
  bool is_listed_as_full_ = false;
  bool has_unpaused_publisher_ = false;  // since the last work_off_backlog()
  Ending ending_ = Ending::no;
  uint32_t full_inboxes_ = 0;               // that this client waits for
  std::unique_ptr<ConflationQueue> late_;   // null: no message may be dropped
  CallbackPace::Share share_;               // only used with late_
  std::vector<SubscriptionState*> states_;  // by slot of their records
  std::deque<Fence> fences_;
  std::vector<Origin> awaited_;  // the clients whose inboxes have paused this one
  MemberTimer<InprocClient> expiry_timer_{*this, &InprocClient::on_expiry};
  size_t ahead_ = 0;   // bytes published while a mailbox or inbox was full
  uint64_t pass_ = 0;  // bytes of commands that have shared a pause
  uint64_t commands_run_ = 0;
  uint64_t stall_end_ = 0;       // the overrun_callbacks() count that ends a stall
  bool in_burst_ = false;        // the last row of commands was a full one
  int64_t yields_until_ns_ = 0;  // 0: it has not yielded since that row
  uint64_t portion_end_ = 0;     // Inbox::pushed() after the last portion from late_
  bool catching_up_ = false;
  bool behind_ = false;  // it has run out of time, and the inbox has not been empty since
  uint64_t next_sid_ = 1;
  PauseWatch pause_watch_{*this, link_->is_of_program};
};

}  // namespace pipit
