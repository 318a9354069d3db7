// RemoteOrigin: reads the origin of a mirror or source through a push consumer. It is used for
// origins on another server or in another account, and for named consumers. After a link outage, a
// gap or silence, it reopens the consumer at the last message read, whose timestamp shows whether the origin has the same history.
//
// An acknowledgement may delete a message there, so the rules of interest.h apply. If the consumer delivers a sequence that
// was passed, and nothing proves that this message was copied, a source copies it. A mirror cannot, and stops with an error.
//
// Used by one thread at a time: that of Followers.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "jetstream/config/settings.h"
#include "jetstream/follow/consumer_renewal.h"
#include "jetstream/follow/inherited_consumer.h"
#include "jetstream/follow/origin.h"
#include "jetstream/follow/origin_check.h"
#include "jetstream/follow/read_position.h"
#include "jetstream/follow/remote_consumer_name.h"
#include "jetstream/follow/remote_liveness.h"
#include "jetstream/follow/remote_wire.h"
#include "jetstream/setup/stream_setup.h"
#include "protocol/jetstream/api_errors.h"
#include "protocol/jetstream/api_requests.h"
#include "protocol/rfc3339.h"

namespace pipit::js {

struct FollowerWorld;

class RemoteOrigin {
 public:
  // Where reading begins; neither: with the first message.
  struct Start {
    uint64_t seq = 0;
    std::optional<proto::Timestamp> time = {};
    // stream_identity() of the origin that the messages so far came from; empty: not known.
    std::string identity = {};
    bool has_copied = false;  // if false, `seq` is only the configured start
    LastRead last_read = {};
    ReadPosition position = {};  // the last message that was copied, below `seq`
    bool is_guess =
        false;  // `time` is not configured, so the sequence that it leads to counts as read
  };
  // Describes a consumer that has just been opened.
  struct Opened {
    uint64_t passed = 0;  // the origin has nothing for this consumer up to this sequence
    std::string identity = {};
    bool is_new_stream = false;  // the origin has another history, and is read from its start
    int64_t now_ns = 0;          // by the origin's clock; 0: not known
  };
  static constexpr int64_t kPauseNs = 1'000'000'000;  // between two attempts
  static constexpr int64_t kAnswerNs = 10'000'000'000;

  // `world` and `stream` outlive this.
  RemoteOrigin(FollowerWorld& world, const StreamSetup& stream, const StreamSource& source);
  static bool is_for(const StreamSource& source) { return source.external || source.consumer; }

  // Reads from the store which consumer to use. It has to succeed before begin().
  Result<void> load();
  // Discards the position; the next consumer begins at `start`.
  void begin(Start start);
  // Begins again at an earlier sequence of the same history.
  void reread(uint64_t seq);
  // False if reading a message may delete it at the origin, or the consumer is not this copy's.
  bool can_reread() const { return !acknowledges_; }
  bool is_open() const { return state_ == State::open; }
  // Advances the opening of the consumer. Returns true if it is open, so that read() may be called.
  // Calls `opened` when it has just opened. `anew` returns the start position for a recreated
  // origin.
  bool tend(const std::function<void(const Opened&)>& opened, const std::function<Start()>& anew);
  // Appends the next messages to `out`, at most `messages` of them and at most `bytes` in all.
  void read(std::vector<store::StoredMessage>& out, size_t messages, size_t bytes);
  // Call it when all messages read are committed. The origin may then send more, and delete the
  // acknowledged ones.
  void stored();
  // [any thread] Stops copying, and deletes the durable consumer that this copy has created.
  void close();
  // [any thread, before load()] Takes over the deletion of the durable consumer of `former`, which this source replaces.
  // An interest stream keeps the backlog only if the new consumer exists first.
  void succeed(RemoteOrigin& former);

  const std::optional<ApiError>& error() const;
  uint64_t pending() const { return pending_; }  // messages after the last one read
  // The latest message read that was the origin's newest one when it was sent; 0: none since begin().
  uint64_t caught_up_seq() const { return caught_up_seq_; }
  uint64_t next() const { return last_ + 1; }  // the first sequence that was not read yet
  LastRead last_read() const { return start_.last_read; }
  ReadPosition position() const { return start_.position; }
  const OriginCheck& check() const { return check_; }
  const std::string& leftover() const { return leftover_; }                // as in FollowReport
  const std::string& former_consumer() const { return former_consumer_; }  // the same
  const std::string& undeleted_consumer() const { return renewal_.undeleted(); }

 private:
  enum class State : uint8_t { closed, asked, open };
  // How the origin keeps messages; asked only when it matters. A simple consumer of a work queue would delete messages
  // that are lost in transit, so each message is acknowledged once it is committed here.
  enum class Kept : uint8_t { unknown, no_answer, by_limits, as_queue, by_interest };
  struct Reply;  // the body of an answer

  std::string subject_of(const api::Request& request) const;
  void ask();
  api::Request create_request(const std::string& consumer) const;
  void hear(const std::function<void(const Opened&)>& opened, const std::function<Start()>& anew);
  bool is_queue() const { return simple_ && kept_ == Kept::as_queue; }
  bool ask_for_consumer_info(const std::string& name);
  void verify_name(const Reply& reply, const std::optional<ApiError>& error);
  void list_leftovers();
  void look_at_stream();
  void looked(const Reply& reply, const std::function<Start()>& anew);
  void refuse(const ApiError& error, const std::function<Start()>& anew);
  void reopen(const char* why);
  bool is_lost();
  bool has_durable();
  void look_for_leftover(int64_t now_ns);
  void report(const ApiError& error);
  void log(Settings::Say level, const std::string& text) const;
  std::string consumer_config(const std::string& name) const;
  // remote_origin_history.cc
  uint64_t first_to_deliver() const;
  void begin_check(const std::string& identity, bool shows_history);
  void check_origin(int64_t now_ns);
  bool ask_for_origin_state();
  bool awaits_origin_state(int64_t now_ns);
  bool examine(const store::StoredMessage& message, bool is_passed);
  void leave_history();
  Result<bool> may_discard(const store::StoredMessage& message) const;
  void keep_at_origin(uint64_t seq);
  // remote_origin_stalls.cc
  void on_gap();
  void on_progress(bool is_heartbeat);
  bool may_be_offline() const;
  ApiError describe_blocked() const;
  void report_blocked();

  FollowerWorld& world_;
  const StreamSource source_;
  const StreamSetup& stream_;  // the copying stream
  const bool is_mirror_;
  const std::shared_ptr<RemoteWire> wire_;
  const std::shared_ptr<RemoteWire> check_wire_;  // for the requests of check_origin()
  RemoteLiveness liveness_{*wire_};
  const InheritedConsumer inherited_;
  bool continues_ = false;  // the last request was for the inherited consumer
  RemoteConsumerName name_;
  ConsumerRenewal renewal_{world_, stream_, source_, name_,
                           [this](const api::Request& request) { return subject_of(request); }};
  // The request for the consumer's info, which RemoteConsumerName::verify() needs.
  enum class Verifying : uint8_t { due, asked, unanswered };
  Verifying verifying_ = Verifying::due;
  std::string leftover_, former_consumer_;
  std::vector<std::string> possible_leftovers_;  // the origin is asked about the last one
  int64_t leftover_at_ns_ = 0;                   // when to ask

  State state_ = State::closed;
  Start start_;
  ReadPosition
      begun_at_;  // of begin(): no copied message up to this sequence is newer than this time
  bool is_new_stream_ = false;
  bool simple_ = false;         // the origin's server does not support `sourcing` consumers
  bool lacks_level_5_ = false;  // the origin's server does not support stream identities
  bool was_name_taken_ =
      false;  // a name conflict has set simple_, which the stream's info must confirm
  Kept kept_ = Kept::unknown;
  bool looks_ = false;         // the open request is for kept_
  bool has_doubted_ = false;   // keep_at_origin() was called, so kept_ matters
  bool acknowledges_ = false;  // the open consumer takes acknowledgements
  int64_t consumer_ns_ = 0;    // the open consumer's creation time; see LastRead
  std::string deliver_to_;
  int64_t try_at_ns_ = 0, asked_ns_ = 0;
  uint64_t last_ = 0;  // the origin's sequence of the last message read
  // The last delivery of the open consumer, by its own count and by the origin's.
  uint64_t consumed_ = 0, consumed_seq_ = 0;
  uint64_t first_consumed_seq_ = 0;  // the origin's sequence of its first delivery
  uint64_t pending_ = 0, caught_up_seq_ = 0;
  std::vector<std::string> asks_;  // reply subjects of flow control requests
  std::vector<std::string> acks_;  // work queue only: ack subjects of the messages read
  std::optional<ApiError> error_;
  std::string said_;

  OriginCheck check_;
  int64_t check_at_ns_ = 0;
  int64_t state_due_ns_ = 0;  // new messages wait for the origin's state until then; 0: they do not
  bool is_state_withheld_ = false;       // such a wait has expired, and no state has arrived since
  int64_t stopped_pause_ns_ = kPauseNs;  // before a stopped mirror asks again
  bool starts_over_ = false;             // tend() has to begin with another history
  // A durable consumer keeps the start that it was created with, so one that begins too late has to be replaced.
  enum class Replace : uint8_t { never, in_a_queue, always };
  Replace replace_ = Replace::never;
  uint64_t consumer_start_ = 0;  // opt_start_seq of the open consumer
  uint64_t unacknowledged_seq_ =
      0;  // if not 0, the next consumer begins there: see ConsumerRenewal
  uint64_t origin_last_seq_ = UINT64_MAX;  // as check_origin() has learned since it was opened
  bool has_new_identity_ = false;  // and the origin has not sent its info or a delivery since
  int gaps_ = 0;                   // since the last progress
  bool awaits_max_payload_ = false;
  std::optional<ApiError> gap_error_;
  bool was_opened_ = false;
  RemoteLiveness::Blocked blocked_ = RemoteLiveness::Blocked::nothing;  // as last reported
  std::optional<ApiError> blocked_error_;

  std::mutex mutex_;     // protects the members below
  std::string durable_;  // deleted with the stream; empty: there is none to delete
};

}  // namespace pipit::js
