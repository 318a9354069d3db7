// InprocClient: the Endpoint that is a Client of this program. What it is sent collects in its
// Inbox; callbacks run between messages, never inside a delivery, because they may publish,
// subscribe and close. Its link brings what the program asks for on other threads.
#pragma once
#include <deque>
#include <memory>
#include <unordered_map>
#include <utility>
#include <vector>

#include "server/accounts/auth.h"
#include "server/broker/backpressure/conflation_queue.h"
#include "server/broker/backpressure/paused_publishers.h"
#include "server/broker/endpoint.h"
#include "server/buffers/inbox.h"
#include "server/client/callback_pace.h"
#include "server/client/client_link.h"
#include "server/client/js_api/api_window.h"
#include "server/client/unseen_messages.h"

namespace pipit {

class InprocClient final : public Endpoint {
 public:
  InprocClient(Reactor& reactor, uint32_t slot, std::shared_ptr<ClientLink> link);
  ~InprocClient() override;

  // Calls of the Client on this reactor's thread. They were checked.
  Result<void> publish(const Outgoing& out, const char* where);
  void subscribe(const std::shared_ptr<SubscriptionState>& state);
  Result<void> request(const Outgoing& out, RequestOrder order, const char* where);
  void call_later(RequestOrder order);
  // Destroys the order `number` without calling back.
  void forget(uint64_t number);
  // Follow it by change().
  void begin_drain(SubscriptionState& state, RequestOrder order);
  Result<void> flush_at_home(const char* where);
  void close_at_home();
  // It was closed, or has another max.
  void change(SubscriptionState& state);
  // Not from inside a delivery (the log callback): an error that says so. A turn follows.
  Result<void> check_call(const char* where);
  bool may_call() const;

  // InprocClients: what came by the link; true: more is waiting.
  bool run_commands();
  // At most `budget` callbacks, and what came by the link meanwhile. Says how many of both ran.
  size_t run_callbacks(size_t budget);
  bool waiting() const { return !inbox_.empty() || (closing_ && !lingers_); }
  // Its callbacks have used up their time for this turn (CallbackPace).
  bool is_out_of_time() const;
  ClientLink& link() const { return *link_; }
  bool ended() const { return finished_; }
  // InprocClients' mark.
  bool due = false;

  Delivered deliver(const router::SubRef& ref, const proto::Message& message,
                    const net::SlabRef& slab, uint64_t origin_cid) override;
  void stall(Delivered why) override;
  bool send_no_responders(const router::SubRef& ref, const proto::Message& message) override;
  void flush() override;
  bool send_lame_duck() override { return false; }
  void on_settings(const Settings& before) override;

 private:
  struct Request;
  // A flush() that came through the queue. It is done when that many entries have left inbox_ and api_window_.
  struct Fence {
    uint64_t messages, requests;
    uint64_t late;  // Late::number of the last message that has to move to inbox_ first; 0: none
    std::shared_ptr<bool> done;  // for a thread that waits; null: the order `number` calls back
    uint64_t number;
  };

  // Endpoint
  void pause_publisher(const Origin& publisher) override;
  void on_paused() override {}
  void on_resumed() override;
  void on_close() override;
  void on_removed(const SubscriptionRecord& sub) override;
  ClientBacklog backlog() const override { return {pending_bytes(), 0}; }
  void count_buffers() override;
  size_t pending_bytes() const override {
    return inbox_.bytes() + (late_ == nullptr ? 0 : late_->bytes());
  }

  // The token by which it logged in has expired.
  void on_expiry() { close(proto::CloseReason::auth_expired); }
  // None: it is the program itself, which may do everything.
  Credentials credentials() const;
  void take_rights();
  void make_changes();
  // inproc_commands.cc. The most commands of other threads that run in a row, so that one client does not hold up the others.
  static constexpr uint64_t kCommandsInRow = 512;
  // Runs the oldest `most` of the queued commands, in a call at home or in a turn.
  void take_commands(bool in_call, uint64_t most = kCommandsInRow);
  void run_command(Command& command);
  void add_fence(std::shared_ptr<bool> done, uint64_t number);
  // May a call at home publish? It cannot wait, so a full mailbox does not stop it at once.
  bool may_publish() const;
  friend class Endpoint;
  static constexpr bool kByWire = false;
  void refuse_publish(const proto::Message& message, bool by_rights) override;
  void send(const proto::Message& message, const net::SlabRef& slab);
  void push(SubscriptionState& state, const proto::Message& message, bool with_headers,
            const net::SlabRef& slab);
  void run_callback(Inbox::Entry& entry) noexcept;
  // inproc_slow.cc. True: callbacks are behind, and a copy waits in late_.
  bool keep_late(const router::SubRef& ref, const SubscriptionRecord& sub,
                 const proto::Message& message);
  // run_callback() for a client with late_, which is charged for the time.
  void run_paced(Inbox::Entry& entry);
  // After `ran` callbacks: moves a portion from late_ to the inbox, if the last one has left it.
  void catch_up(size_t ran);
  // False: messages from before the fence still wait in late_.
  bool has_caught_up_with(Fence& fence) const;
  // Those of the subscription in `slot`, and what waits before them.
  void take_late_of(uint32_t slot);
  void take_late();
  // The counter of a message with the reply subject `reply`; null: the program has not asked for it.
  size_t* asked_bytes(const SubscriptionState& state, std::string_view reply);
  // Consumers pause while the inbox has more.
  size_t pause_limit() const;
  void pop_inbox();
  void drop_inbox();
  void done_with(SubscriptionState& state);
  // Ends a subscription that drains, after its callback has run for all messages that had arrived.
  void drained(SubscriptionState& state);
  // Returns the message with this reply subject, which no callback has received, to its consumer.
  void give_back(std::string_view reply);
  // inproc_request.cc
  void send_request(Command& command);
  // False: too many subscriptions for one more, on the replies.
  bool expect_reply(RequestOrder order);
  // Sends the requests whose turn has come in api_window_, or `all` that wait there.
  void send_waiting_requests(bool all);
  uint64_t number_of(std::string_view reply_subject) const;
  // check_pending() for a reply. If there is no room for it, its request fails, and the client stays open.
  Delivered judge_reply(const proto::Message& reply);
  void on_reply(const MessageView& message);
  void give_up(uint64_t number, Errc code, const char* text);
  // Does the same between messages, where callbacks may run.
  void settle(uint64_t number, Errc code, const char* text);
  void end_requests();
  void end();

  const std::shared_ptr<ClientLink> link_;
  Inbox inbox_;
  PausedPublishers paused_;
  std::unique_ptr<ConflationQueue> late_;   // null: no message may be dropped
  CallbackPace::Share share_;               // only used with late_
  std::vector<SubscriptionState*> states_;  // by slot of their records
  std::deque<Fence> fences_;
  MemberTimer<InprocClient> expiry_timer_{*this, &InprocClient::on_expiry};
  UnseenMessages unseen_;
  bool lingers_ = false;  // closed, and waits for messages that it has to return to consumers
  std::unordered_map<uint64_t, std::unique_ptr<Request>> requests_;
  ApiWindow api_window_{256};
  const SubscriptionState* replies_ = nullptr;  // to the inbox of requests; null: there is none
  const void* running_ = nullptr;               // whose callback; as the link knows it
  size_t ahead_ = 0;                            // bytes published while a mailbox was full
  uint64_t pass_ = 0;                           // bytes of commands that have shared a pause
  uint64_t commands_run_ = 0;
  // Of inbox_. What the program has asked for does not count against other messages, so that it never closes the client.
  size_t reply_bytes_ = 0, pulled_bytes_ = 0;
  uint64_t portion_end_ = 0;  // Inbox::pushed() after the last portion from late_
  bool catching_up_ = false;
  bool behind_ = false;  // it has run out of time, and the inbox has not been empty since
  uint64_t next_sid_ = 1;
};

}  // namespace pipit
