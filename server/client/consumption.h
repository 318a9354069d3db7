// Consumption: a subscription that asks a consumer for messages as long as it lives.
//
// All its work runs in callbacks and timers of that subscription: on the home thread, and never
// after the subscription is closed. API responses, status messages and deliveries all arrive at its
// inbox subject. Two pull requests are open at a time, sized so that both fit into the client's
// queue.
//
// An ordered consumption first reads the existing messages. Meanwhile it has one request open at a time, with
// no_wait, so that the end of a request shows when everything was delivered. ordered_consumer.cc creates its consumers, and
// pushed_messages.cc serves those that push.
//
// With a distant server (JsApi::is_distant()) requests and messages can be lost. After a reconnect, a change of leader, or
// a silence in which heartbeats were due, it requests again; an ordered consumption does so from a new consumer.
#pragma once
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "pipit/jetstream.h"
#include "protocol/jetstream/api_requests.h"
#include "protocol/jetstream/puller.h"
#include "server/client/client_link.h"
#include "server/client/jetstream_calls.h"

namespace pipit {

class Consumption : public std::enable_shared_from_this<Consumption> {
 public:
  // The state of an ordered consumer when it was created.
  struct Beginning {
    uint64_t pending = 0;   // messages that it will deliver
    uint64_t last_seq = 0;  // of the stream, just before; 0: stream info is not permitted
  };
  struct Order {
    JsApi api;
    std::string stream = {};
    std::string consumer = {};  // empty: see `ordered`
    Client::OnMessage on_message = nullptr;
    JetStream::OnEnd on_end = nullptr;  // may be null
    size_t most = 0;                    // ConsumeOptions::max_messages
    // Returns how many more messages the owner can take, which replaces `most`. When that has grown, the owner calls
    // Own::on_resumed of the subscription. These four may be null.
    std::function<size_t()> room = nullptr;
    // Called inside begin(), before any other callback.
    std::function<void(const std::shared_ptr<SubscriptionState>&)> on_subscribed = nullptr;
    std::function<void(const ConsumerConfig&)> on_described =
        nullptr;                                // called when consumer info arrives
    std::function<bool()> on_closed = nullptr;  // as in SubscriptionState::Own
    bool of_call = false;                       // as in SubscriptionState::Own
    // Which messages an ordered consumer delivers. If the consumer is lost or a message is missing, another consumer
    // is created, which begins after the last message. The members below are only for ordered consumers.
    // DeliverFrom::now includes all that is stored after the call of begin() has returned, or has called back.
    std::optional<ConsumerConfig> ordered = {};
    // Called when a replacement consumer resumes by sequence, regardless of the deliver policy in
    // `ordered`.
    std::function<void()> on_resume = nullptr;
    std::function<void(const Beginning&)> on_begin = nullptr;  // called once
    // Called after each message, unless its callback has closed the subscription.
    std::function<void()> on_taken = nullptr;
    // Called when all messages that existed at the last request have been delivered, until it returns true.
    std::function<bool()> on_read = nullptr;
    // Set by the forms of begin(). Called before on_begin, or with the error that ends the consumption before
    // that. False: nobody waits any more, so on_end gets the error.
    std::function<bool(const Result<void>&)> on_start = nullptr;
  };

  // `timeout`: how long it may wait for room in the client's queue.
  static Result<Subscription> begin(const std::shared_ptr<ClientLink>& link, Order order,
                                    std::chrono::milliseconds timeout, const char* where);
  // For an ordered consumption on a thread that may wait: returns when it has begun, or the error. If that takes
  // longer than `timeout`, it begins after the return, and errors are passed to on_end. In callbacks it does the same
  // as begin().
  static Result<Subscription> begin_and_wait(const std::shared_ptr<ClientLink>& link, Order order,
                                             std::chrono::milliseconds timeout, const char* where);
  // Does the same without waiting: `then` gets what begin_and_wait() returns.
  static Result<void> begin_then(ClientLink& link, Order order, std::chrono::milliseconds timeout,
                                 OnResult<Subscription>::Function then, const char* where);

 private:
  static constexpr const char* kCall = "JetStream::consume";
  // A response that takes longer than this counts as lost.
  static constexpr std::chrono::milliseconds kGrace{2000};
  static constexpr int64_t kWindow = 256;
  // Suffixes of reply subjects: for stream info, for consumer info, and for a liveness probe.
  static constexpr std::string_view kAboutStream = "s", kAboutConsumer = "c", kAboutSilence = "q";

  template <class T>
  static Result<T> read_answer(const MessageView& answer,
                               Result<T> (*read)(std::string_view, const char*)) {
    if (answer.status() == "503")
      return Error{Errc::not_built, 0, kCall, "JetStream does not answer"};
    return read(answer.payload, kCall);
  }
  static Result<void> check_order(const Order& order, const char* where);

  Consumption(ClientLink& link, Order order, std::chrono::milliseconds timeout);
  void receive(const MessageView& message);
  // [any thread] Destroys the functions of order_ that may own callbacks of the program.
  void destroy_callbacks();
  bool is_closed() const;
  bool is_live() const;
  bool is_paused() const;
  void resumed();
  void removed();
  // Abandons the open pull requests, which may be lost, and sends new ones.
  void recover();
  void give_up_requests();
  void refused(std::string_view subject);
  // Ends the consumption if the server has removed its subscription.
  void check_subscription();
  void receive_answer(std::string_view about, const MessageView& message);
  void receive_status(int64_t asked, const MessageView& message);
  // How many messages are asked for at a time.
  int64_t window() const;
  void ask_for_more();
  void check_consumer();
  void consumer_checked(const MessageView& message);
  void check_silence();
  bool is_silent() const;
  void all_read();
  // Creates a new ordered consumer if the old one was not found. Any other error ends the consumption.
  void fail(const Error& error);
  void end(const Error& error);
  void call_later(std::chrono::milliseconds delay, bool again);
  void go_on();
  void look_after();
  Result<void> send(const js::api::Request& request, const std::string& about);
  // Handles a request that could not be sent: retries later, or ends the consumption if permission
  // was denied.
  void not_sent(const Error& error);

  // ordered_consumer.cc
  static Result<void> check_right_to_create(const Order& order, const char* where);
  void prepare_ordered();
  // Checks whether the stream is still the same one, then creates a consumer.
  void find_stream();
  void stream_found(const MessageView& message);
  bool is_same_stream(const StreamInfo& stream, StoredTime first_stored) const;
  void choose_start(const StreamInfo& stream, StoredTime server_time);
  void create_consumer();
  // `is_current`: it answers a request of this round.
  void consumer_created(const MessageView& message, bool is_current);
  // Calls on_begin, if that is due.
  void announce_beginning();
  // Whether the first consumer should be replaced before it has delivered anything.
  bool needs_replacement(const ConsumerInfo& first);
  void refused_ordered(std::string_view subject);
  // Tries the other form of the request for a consumer, or ends with `error`.
  void creation_withheld(const Error& error);
  // Changes between pulling and pushing, or ends with `error`.
  void delivery_denied(const Error& error);
  void delete_consumer(const std::string& name);
  // Handles a failure to create an ordered consumer: ends the consumption, unless look_after()
  // should retry.
  void not_created(const Error& error);
  // The most messages in a request that has no max_bytes.
  int64_t batch_without_byte_limit() const;

  // pushed_messages.cc
  std::string pushed_subject() const { return inbox_ + std::to_string(round_) + ".push"; }
  void subscribe_to_pushes();
  void receive_pushed(const MessageView& message);
  void receive_push_status(const MessageView& message);
  void answer_flow_control();
  // `drains`: the messages that have arrived still go to the callback.
  void end_pushes(bool drains);

  ClientLink& link_;  // outlives the subscription
  Order order_;
  std::mutex on_end_mutex_;  // a Feed may cause end() while another thread closes the subscription
  const std::string inbox_;  // ends with a dot
  std::weak_ptr<SubscriptionState> subscription_;
  std::string consumer_;
  js::Puller puller_;
  js::PullRequest limits_;  // its batch is the window: the messages that are asked for at a time
  int64_t called_ = 0;      // 1 while the program's callback runs
  std::chrono::steady_clock::time_point asked_at_;
  std::chrono::steady_clock::time_point awaited_until_;  // by the caller of begin()
  ConsumerConfig config_;                                // of the first ordered consumer
  int silent_looks_ = 0;   // calls of look_after() since a message or status has arrived
  bool may_skip_ = false;  // max_bytes could skip a message, so omit it while `reading_`
  uint64_t round_ = 0;     // incremented to abandon the open requests and ignore their responses
  uint64_t consumer_seq_ = 0;    // of the last message
  uint64_t stream_seq_ = 0;      // all messages up to this sequence were delivered
  StoredTime stored_at_;         // of the latest message that the stream is known to have had
  StoredTime stream_created_;    // distinguishes streams of the same name
  std::string stream_identity_;  // also detects a restored stream; empty on nats-server
  uint64_t last_seq_ = 0;        // Beginning::last_seq
  std::optional<Beginning> beginning_;  // that on_begin has not received yet
  bool looked_ = false;                 // look_after() was called
  bool began_ = false;                  // the server has shown that the consumer exists
  bool ended_ = false;
  bool reading_;          // reading the existing messages, until on_read returns true
  uint64_t backlog_ = 0;  // messages that the ordered consumer has not delivered yet

  std::string id_;              // the name prefix of ordered consumers
  uint64_t created_ = 0;        // the number of requests to create one
  std::string origin_;          // the origin stream, if this stream is a mirror
  uint64_t first_pending_ = 0;  // of the consumer, when it was created
  bool stream_fits_ = false;    // the client has room for all messages of the stream at once
  // Tracks the first consumer's creation while it runs in parallel with the stream info request.
  enum class Ahead : uint8_t { no, undescribed, described } ahead_ = Ahead::no;
  bool is_named_ = true;  // the request for a consumer has a name and the filter in its subject
  std::optional<Error> withheld_;  // why the other form of that request has failed
  bool pushes_ = false;
  bool is_push_chosen_ = false;        // push was chosen for speed, only for the existing messages
  bool has_changed_delivery_ = false;  // it has already switched between pull and push once
  std::shared_ptr<SubscriptionState> pushed_;  // to the subject of a push consumer
  std::string flow_reply_;  // the reply subject of an unanswered flow control request
};

// The pause before the next request to a consumer that has no leader.
inline constexpr std::chrono::milliseconds kLeaderPause{500};

// The number of maximum-size messages that a client may request at once.
int64_t pull_window(const ClientLimits& limits);
// The byte limit of one pull request, and the batch size for a request with that limit.
int64_t pull_bytes(const ClientLimits& limits);
int64_t small_messages_window(const ClientLimits& limits);
// Whether a later request may succeed, although `status` has ended this one.
bool is_interruption(const JsApi& api, const js::PullStatus& status);
// Whether JetStream returns this error during a leader election, or while a server is offline.
bool is_temporary(const Error& error);
// Converts a status that ends a pull request into an Error.
Error pull_error(const js::PullStatus& status, const char* where);
// Whether `answer`, to js::api::consumer_info(), says that the consumer or its stream does not exist.
bool says_missing(const MessageView& answer);

}  // namespace pipit
