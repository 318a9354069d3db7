// Outbox: stores the messages of some subjects on this server's disk, and forwards them to a stream
// of the hub, once and in order, while the link is up. It belongs to a remote (pipit/leafnodes.h).
//
// The messages are stored in a work queue, which the outbox consumes with an in-process client. A
// message is removed when the hub's stream has acknowledged it (reply_filter.h). It crosses the
// link as an ordinary publish with a reply subject. The outbox's subjects cross the link in no
// other way.
//
// Rare situations (docs/GUARANTEES.md has those that lose or repeat messages):
// - If the subjects go to several streams of the hub, the messages of each stream keep their order.
// - A subject that the hub does not take waits, and others pass. So does a full stream after 2 s, if the hub lists its streams.
// - A message that the hub refuses is tried again every 10 minutes, without `Nats-Rollup`.
// - `Nats-TTL`, `Nats-Rollup` and `Nats-Expected-Stream` act on the hub's stream, so a time to live begins there.
// - A stream in another account of the hub can only acknowledge through a service import, not through a stream import.
// - The hub answers to `_INBOX.>`. Without that permission nothing is sent; `deny_imports` does not stop the answers.
// - A subject that can never pass the link, such as `$KV.B.>`, causes a warning in the log, /leafz and health.
// - After an outage the hub is asked what it has, so its `duplicate_window` does not matter.
// - A read-only disk keeps acknowledged messages, which a restart must look up. So the outbox sends only if the hub can be queried.
// - If `max_bytes` does not fit into the store, the outbox warns, and works as one without `max_bytes`.
// - If a reload gives settings that the stream cannot have, it keeps the earlier ones; the log and /leafz give the reason.
//
//   outbox.cc           the stream, its consumer, and what is read ahead
//   outbox_bound.cc     the stored bound of what may have been sent
//   outbox_delivery.cc  messages in flight, and the hub's replies
//   outbox_batching.cc  the same for fast batches
//   outbox_aside.cc     subjects that the hub does not take
//   outbox_lookup.cc    settles messages of which it is not known whether the hub has them
//
// Lives on the reactor of the link. LinkOutbox says which calls are for any thread.
//
// A slow link causes no duplicates, because a LinkDeadline decides when a reply is late. If the hub
// does not accept a subject, its messages stay in the stream and use no memory. The consumer is
// reset once the hub accepts that subject.
#pragma once
#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pipit/jetstream.h"
#include "pipit/message.h"
#include "pipit/options.h"
#include "pipit/result.h"
#include "protocol/jetstream/api_requests.h"
#include "protocol/jetstream/pub_ack_text.h"
#include "protocol/jetstream/puller.h"
#include "protocol/link_deadline.h"
#include "server/accounts/permission_set.h"
#include "server/broker/endpoint.h"
#include "server/buffers/memory/ledger.h"
#include "server/client/client_link.h"
#include "server/parts/leaf/remotes/link_outbox.h"
#include "server/parts/outbox/hub_streams.h"
#include "server/parts/outbox/outbox_batches.h"
#include "server/parts/outbox/outbox_marks.h"
#include "server/parts/outbox/outbox_window.h"
#include "server/parts/outbox/sent_bound.h"

namespace pipit {

struct Broker;
class HubLookup;
class OutboundLeafLink;
class Reactor;

class Outbox final : public LinkOutbox, public std::enable_shared_from_this<Outbox> {
 public:
  Outbox(Broker& broker, Reactor& home, const LeafRemote& remote);

  // LinkOutbox
  void start() override;
  void stop() override;
  OutboxInfo status() const override;
  const std::string& inbox() const override { return answer_inbox_; }
  void link_up(OutboundLeafLink& link) override;
  void link_down() override;

 private:
  using Then = std::function<void(Result<MessageView>)>;
  using Entry = OutboxWindow::Entry;
  static constexpr size_t kMostMessages = 8192, kMostBytes = 16u << 20;
  static constexpr size_t kMinInFlight = 64u << 10;
  static constexpr std::chrono::milliseconds kTimeout{10'000};
  // Not for a hub whose API merely hangs: a restarted outbox has no list, and would trust other edges.
  static constexpr const char* kRestartAdvice =
      ". The outbox ignores replies from a stream that the hub has not listed. If the hub's stream "
      "has moved to another account or server, restart this edge";

  enum class Warning : uint8_t { subjects, max_bytes, slow_backlog, no_stream };
  using OnStream = std::function<void(const Result<StreamInfo>&)>;

  // outbox.cc
  void open();
  void replace_client(const std::string& why);
  std::shared_ptr<SubscriptionState> listen(const std::string& pattern,
                                            void (Outbox::*take)(const MessageView&));
  void open_later(const std::string& why);
  void report_no_stream(const std::string& why);
  void stop_reading();
  void make_stream();
  void change_stream(const OnStream& then);
  void change_stream_unlimited(const std::string& why, const OnStream& then);
  void configure_stream(StreamConfig config, const OnStream& then);
  void set_unchanged(const std::string& why);
  void take_stream(const StreamInfo& stream);
  void make_consumer();
  void begin_counting();
  void begin_reading();
  bool notice_read_only_disk();
  void ask(const js::api::Request& request, const Then& then);
  size_t most_read_ahead() const;
  void pull();
  void on_pulled(const MessageView& message);
  void on_pull_status(const MessageView& message);
  void pump_soon();
  void tick();
  void look_at_stream();
  void count_deleted(const StreamInfo& stream);
  bool say(bool is_bad, const std::string& text, const std::string& once = {});
  void tell(std::string_view what, uint64_t count, const std::string& why);
  void set_fault(const std::string& why, std::string_view event = {});
  void set_warning(Warning kind, const std::string& text);
  template <class Change>
  void note(const Change& change) {
    const std::lock_guard lock(mutex_);
    change(status_);
  }

  // outbox_bound.cc
  void load_bound(const std::string& record, uint64_t last_seq);
  void write_consumer(uint64_t bound, std::string_view action, const Then& then);
  void remove_stamp(const SentBound::Write& write);
  void update_bound(uint64_t next_seq);
  void end_bound_check(uint64_t seq_at_hub);

  // outbox_delivery.cc
  void pump();
  bool send(Entry& entry, const std::string& behind);
  std::string reply_for(const Entry& entry, bool is_alone);
  size_t room_for(const std::string& subject) const;
  bool may_send(uint64_t seq) const { return seq < unnamed_from_ && bound_.allows(seq); }
  bool can_follow(const OutboxMessage& message, const OutboxMessage& before);
  void count_repeated(const Entry& entry);
  void add_repeated(size_t count);
  void look_for_late();
  void on_answer(const MessageView& message);
  bool is_from_hub(const std::string& subject, const Entry* entry, const js::PubAckText& receipt,
                   const MessageView& message);
  void on_stored(const OutboxWindow::Answer& answer);
  void finish_stored(int64_t sent_ns);
  void on_refusal(const OutboxWindow::Answer& answer, const Error& error);
  void give_up(uint64_t seq, const std::string& why);
  void retry_later(const OutboxMessage& message, const std::string& why);
  void done(const OutboxMessage& message);
  void pause(int64_t span_ns);

  // outbox_batching.cc
  void follow_batch_answers();
  std::string add_to_batch(const Entry& entry);
  void on_batch_answer(const MessageView& message);
  void confirm_batch(uint64_t count);
  void cut_batch(uint64_t count);
  bool fail_batch();
  void on_batch_refusal(const OutboxWindow::Answer& answer, const Error& error);
  void check_backlog();

  // outbox_aside.cc
  enum class Obstacle : uint8_t { none, deny_exports, no_right, nobody, no_answer, full };
  Obstacle obstacle_of(const std::string& subject);
  bool waits_for(const std::string& subject, Obstacle obstacle);
  void set_aside(const std::string& subject, Obstacle obstacle, uint64_t seq);
  void report_unacknowledged(const std::string& subject);
  bool pass_full_stream(const std::string& subject);
  void stream_has_room(const std::string& subject);
  bool leave_aside(const std::string& subject, uint64_t seq);
  void drop(Entry& entry);
  bool may_return(const std::string& subject, int64_t not_before_ns);
  void look_at_aside(size_t most);
  void rewind();
  bool holds_nothing_back() const { return aside_.empty() && full_.empty(); }

  // outbox_lookup.cc
  std::shared_ptr<HubLookup> make_lookup();
  std::map<std::string, uint64_t> on_listed();
  void on_lookup_failed(const Error& error, int64_t failing_for_ns);
  // Neither a list nor an acknowledgement has come. nats-server does not answer for an account without JetStream.
  bool hub_was_always_silent() const { return !streams_.was_set() && status_.sent == 0; }
  void settle(const std::string& subject, OutboxMarks::Findings findings);
  void check_mapping(const std::string& subject, uint32_t stream, uint64_t hub_seq);
  void note_stored_as(const std::string& subject, const std::string& stored_as);

  Broker& broker_;
  Reactor& home_;
  const std::string account_;
  const LeafOutbox options_;
  const bool scopes_ids_ = false;  // see protocol/message_ids.h
  const SubjectRules deny_exports_;
  const std::string answer_inbox_;
  mutable std::mutex mutex_;
  OutboxInfo status_;      // changed under mutex_
  std::string unchanged_;  // the same: why the stream still has earlier settings; empty: it has not
  std::array<std::string, 4> warnings_;  // by Warning; changed under mutex_

  // Used only on the reactor:
  bool stopped_ = false;
  std::shared_ptr<ClientLink> client_;
  MemberTimer<Outbox> open_timer_{*this, &Outbox::open};  // armed only without an open client
  std::shared_ptr<SubscriptionState> answers_;            // the hub's replies; also owns timers
  std::set<std::string> said_;
  HubStreams streams_;
  OutboxWindow window_{streams_};
  MemoryCharge window_charge_;
  OutboxMarks marks_;
  SentBound bound_;
  uint64_t unnamed_from_ = UINT64_MAX;  // messages from here on wait until their name is stored

  // Reading:
  std::shared_ptr<SubscriptionState> pulled_;  // null: the consumer is not ready
  std::string pull_inbox_;
  uint64_t pulls_ = 0;  // ends the reply subject of the last pull request
  js::Puller puller_;
  int64_t asked_ns_ = 0;
  uint64_t sent_before_ =
      0;  // messages up to this sequence may have been sent before this outbox began
  uint64_t highest_done_ = 0;  // the highest sequence that the hub has acknowledged
  int64_t looked_ns_ = 0;
  int64_t resize_after_ns_ = 0;  // when a refused max_bytes is tried again
  bool is_read_only_ = false;    // the disk
  // Messages that had left the stream when counting began, less those that were counted then.
  std::optional<int64_t> left_before_;

  // Sending:
  OutboundLeafLink* link_ = nullptr;  // null: messages cannot pass
  bool is_deaf_ = false;              // the hub's permissions block its replies
  bool pumps_soon_ = false;
  bool answers_come_ = false;                // the hub has stored the last message
  bool has_ignored_reply_ = false;           // on this link, since the last stored message
  std::vector<OutboxMessage> stored_;        // confirmed by the last reply
  size_t max_in_flight_ = 4 * kMinInFlight;  // bytes; rises while the hub answers quickly
  int64_t slower_ns_ = 0;                    // when that was last lowered
  size_t allowed_on_way_ = 0;                // in this pump(): less if the link has little room
  int64_t latency_ns_ = kNsPerSecond / 2;    // average reply latency
  LinkDeadline deadline_;
  int64_t paused_until_ns_ = 0;
  uint64_t repeated_ = 0;  // not reported yet
  // How many more messages before `sent_before_` may count as repeated: at most one window was in flight.
  size_t may_be_repeated_ = kMostMessages;

  // Batches:
  OutboxBatches batches_;
  std::shared_ptr<SubscriptionState> batch_answers_;
  std::string batch_subject_;      // of a message in the selected batch
  bool has_batch_failed_ = false;  // and no single message was sent since
  int64_t slow_since_ns_ = 0;      // since when a backlog lacks batches; 0: none does

  // Subjects whose messages stay in the stream.
  struct Aside {
    int64_t not_before_ns = 0;  // earliest time of the next attempt
    uint64_t last_seq = 0;      // the subject's highest sequence read so far
  };
  std::map<std::string, Aside> aside_;
  std::string probed_;    // the subject in `aside_` that was checked last
  bool rewinds_ = false;  // reading restarts once no message is in flight
  int64_t stuck_ns_ = 0;  // since when the next message has no subscriber at the hub; 0: it has
  int64_t unanswered_pause_ns_ = 0;  // the latest backoff for a subject without replies
  // Streams of the hub that have no room, and when each is tried again. Their subjects are set aside until rewind().
  std::map<std::string, int64_t> full_;
  std::map<std::string, int64_t> refusing_;  // since when each full stream has stored nothing
  uint64_t unread_ = 0;                      // messages after the last one read
  // Messages that the outbox reads before it tries a full stream again, so that it reaches those after a long backlog.
  uint64_t to_read_ = 0;

  // Lookups:
  std::shared_ptr<HubLookup> lookup_;
  bool wants_list_ = false;  // one is due, although no message is in doubt
  std::map<std::string, std::vector<uint64_t>> sought_;  // sequences by subject
  // Messages that are sent again because a lookup did not find them, until check_mapping() has its answer.
  struct NotFound {
    size_t messages = 0;
    bool is_checked = false;
  };
  std::map<std::string, NotFound> not_found_;  // by subject
};

}  // namespace pipit
