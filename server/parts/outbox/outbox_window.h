// OutboxWindow: the messages that an outbox has read and the hub has not acknowledged, and the
// order in which they may be sent.
//
// With several messages in flight, a hub may lose one and store later ones, for example during a
// leader change. Four sending modes, called paces, preserve the order:
//
//   single      One message is in flight.
//   by_subject  One message of each subject is, which keeps the order of each subject. It takes the place of `single` where
//               others publish to the hub's stream, too.
//   batch       The messages of one stream form a fast batch (outbox_batches.h), and streams take turns. A backlog uses this
//               pace wherever the hub allows it, otherwise `chain` on a standalone server, otherwise `by_subject`.
//   chain       Each message says which one the hub must have stored last (`Nats-Expected-Last-Msg-Id`). If one is lost, all
//               later ones are refused and resent. That id belongs to one stream, so a chain has the
//               messages of one stream, and streams take turns.
//
// Another publisher's message also breaks a chain, and the hub's subscribers then receive the
// resent messages twice. So the window uses chains only for a backlog. With other publishers, it
// limits the messages in flight to about twice the usual length of an unbroken run.
//
// In a chain, an acknowledgement also covers all earlier messages. So without other publishers,
// most messages are silent: they have no reply subject. After a failure, a lookup determines which
// of them the hub has.
//
// A condition stays with a message that the hub passes on to a second stream, which then refuses it. So a window that is not
// ordered has a fifth pace: many messages are in flight, each without a condition and with its own reply.
//
// No I/O. One thread.
//
// Why each message has an id. The figure is the CPU time of nats-server 2.15.3 for a message of 128 bytes, where a plain
// publish that is acknowledged costs 1:
//   an id, and the id of the message before   1.4  The chain.
//   a mark, and the expected sequence         1.0  Another publisher's message can take the sequence of a lost one.
//   a fast batch with a mark                  1.2  Needs allow_batched; a hub that cannot be asked stores repeats.
//   a fast batch with ids                     1.5  The batch. Other publishers cannot break it.
//   atomic batches of 100                     5    Needs allow_atomic, and costs more.
#pragma once
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <unordered_set>
#include <utility>
#include <vector>

#include "server/parts/outbox/hub_streams.h"
#include "server/parts/outbox/outbox_message.h"

namespace pipit {

class OutboxWindow {
 public:
  struct Entry {
    enum class State : uint8_t {
      waiting,   // to be sent
      sent,      // the hub has not answered
      doubtful,  // it was sent, and it is not known whether the hub has it
      gone,      // a placeholder until all earlier entries are removed
    };
    OutboxMessage message;
    State state = State::waiting;
    uint32_t attempt = 0;
    uint32_t unanswered = 0;  // attempts that the hub has read and not answered
    int64_t added_ns = 0, sent_ns = 0;
    uint64_t hub_from = 0;  // the lowest sequence at which the hub can have stored it; 0: unknown
    bool is_silent = false;
    bool may_repeat = false;  // resending it may store a duplicate
  };
  // A hub stream's reply to a message.
  struct Answer {
    uint64_t seq = 0;
    uint32_t attempt = 0;
    uint32_t stream = 0;   // HubStreams::number_by_name()
    uint64_t hub_seq = 0;  // where it is stored; 0: it was refused, or the hub had it before
  };

  // `streams` outlives this.
  explicit OutboxWindow(HubStreams& streams) : streams_(streams) {}

  // Takes effect once no message is in flight.
  void set_ordered(bool is_ordered) { is_ordered_ = is_ordered; }
  bool is_ordered() const { return is_ordered_; }

  // `doubtful`: the message may have been sent before. A redelivered message returns to its old
  // position. Entries are valid until the next call that adds or removes one.
  Entry& add(OutboxMessage message, bool doubtful, int64_t now_ns);
  // Returns null if the window does not contain the message.
  Entry* find(uint64_t seq);
  // The next message to send; null: none may be sent now. `behind`: the id that the hub must have stored last; empty: any.
  Entry* next(std::string& behind, int64_t now_ns);
  // The message that directly follows that of next(), which may then be silent. Null if that of
  // next() needs a reply.
  const Entry* follower() const;
  // True if the message of next() has to be part of a batch, or the only one in flight.
  bool is_batching() const { return pace_ == Pace::batch; }
  // True if another message for the same stream follows that of next(). `has_unread`: the outbox has more to add().
  bool turn_continues(bool has_unread) const;
  // True if the outbox sends more slowly than it would if the oldest message's stream accepted batches.
  bool lacks_batches(int64_t now_ns) const;
  // Requests a reply to every message from now on, because the hub cannot be queried.
  void ask_always() { asks_always_ = true; }
  void sent(Entry& entry, int64_t now_ns, bool is_silent = false);
  // Sends nothing more until all messages in flight are answered.
  void hold() { holds_ = true; }

  // Moves the acknowledged message to `out`, with the silent messages that its acknowledgement
  // covers.
  void stored(const Answer& answer, int64_t now_ns, std::vector<OutboxMessage>& out);
  // Removes a message that was set aside or found at the hub. Returns false if it is no longer in
  // the window.
  bool take(uint64_t seq, bool is_stored, OutboxMessage& out);
  // The hub has refused it because the last message it had stored was `last_id`. `is_own`: this outbox has made that id.
  void refused_behind(const Answer& answer, std::string_view last_id, bool is_own, int64_t now_ns);
  // The hub has refused the message temporarily.
  void refused_now(const Answer& answer);
  // Marks all messages in flight as doubtful, for example after the link has closed.
  void doubt();
  // Marks the messages sent before `before_ns` as doubtful: the hub has read them without replying.
  void doubt_unanswered(int64_t before_ns);
  // Queues a message again that the hub lacks, or cannot confirm.
  void send_again(Entry& entry) { change(entry, Entry::State::waiting); }
  // Messages can pass again. The time until now does not count as waiting.
  void resume(int64_t now_ns);

  // Returns the entries, oldest first. Doubtful ones are looked up only while no message is in flight.
  std::vector<const Entry*> all() const;
  bool has_doubts() const { return doubtful_ > 0; }
  size_t on_way() const { return on_way_; }
  size_t on_way_bytes() const { return on_way_bytes_; }
  // The send time of the oldest message that awaits a reply; 0 if there is none.
  int64_t oldest_ns();
  // Includes entries in the state `gone`.
  size_t count() const { return entries_.size(); }
  size_t bytes() const { return bytes_; }
  // bytes() plus the overhead of the entries, their ids and their acknowledgement subjects.
  size_t memory() const { return bytes_ + entries_.size() * (sizeof(Entry) + 192); }
  // Forgets all messages.
  void clear();

 private:
  enum class Pace : uint8_t { single, by_subject, chain, batch, unordered };
  // How far unordered messages may be ahead of the oldest one. A lookup has to read about so many from the hub.
  static constexpr size_t kMostAhead = 512;
  static constexpr size_t kRemembered = 256;
  static constexpr size_t kLookedAt = 512;  // waiting messages
  static constexpr size_t kLeastRun = 8;    // messages that the hub stores consecutively
  static constexpr size_t kSilentMost = 31, kSilentBytes = 32u << 10;  // until an answer is due
  // Chains and batches begin at kBacklog messages, or when a message has waited for kWaitNs. With
  // other publishers, chains wait for kWaitBesideOthersNs.
  static constexpr size_t kBacklog = 1024;
  static constexpr int64_t kWaitNs = 250'000'000, kWaitBesideOthersNs = 5'000'000'000;
  static constexpr int64_t kOthersNs = 60'000'000'000;  // after their last sign

  size_t place_of(uint64_t seq) const;  // index of the first entry at or after `seq`
  Entry* on_way(uint64_t seq, uint32_t attempt);
  void leave_state(const Entry& entry);
  void change(Entry& entry, Entry::State state);
  OutboxMessage remove(Entry& entry);
  void trim();
  Pace wanted_pace(int64_t now_ns);
  Entry* next_by_subject();
  bool is_in_turn(const Entry& entry) const;
  Entry* next_in_turn();
  void break_chain();
  void notice_gap(const Answer& answer, size_t count, int64_t now_ns);
  void notice_others(int64_t now_ns);
  void collided(bool is_certain, int64_t now_ns);
  size_t subjects() const;

  HubStreams& streams_;
  std::deque<Entry> entries_;  // by sequence
  size_t bytes_ = 0, on_way_ = 0, on_way_bytes_ = 0, silent_on_way_ = 0, doubtful_ = 0;
  size_t from_ = 0;  // no entry before this one is waiting
  size_t next_ = 0;  // the place of the entry that next() has returned
  std::deque<std::pair<uint64_t, uint32_t>>
      asked_;                             // sequence and attempt, in the order of sending
  size_t silent_ = 0, silent_bytes_ = 0;  // sent since the last one that the hub has to answer
  bool is_ordered_ = true;
  bool asks_always_ = false;
  bool holds_ = false;
  Pace pace_ = Pace::single;
  bool catches_up_ = false;  // messages have waited for long, and more have followed since
  int64_t resumed_ns_ = 0, added_ns_ = 0;  // the last calls of resume() and add()
  // State of the current chain or batch:
  uint32_t stream_ = 0;
  std::string first_subject_;
  std::string last_id_;    // id of the last message sent
  uint64_t last_seq_ = 0;  // sequence of that message
  uint64_t turn_end_ = 0;  // the last sequence of its turn; 0: no other stream waits
  bool is_broken_ = false;
  // About other publishers:
  bool has_others_ = false;
  int64_t others_ns_ = 0, collided_ns_ = 0;  // when the last sign came; 0: none did
  int64_t short_runs_until_ns_ = 0;          // chains are of no use
  std::deque<std::string> stored_;           // ids that the hub has stored last
  std::map<uint32_t, uint64_t> hub_seqs_;    // each stream's last acknowledged sequence
  // Messages stored since another publisher last broke a chain, and the average of that count.
  size_t run_ = 0, usual_run_ = 256;
  std::unordered_set<std::string>
      busy_;  // subjects with a message in flight, at the pace by_subject
};

}  // namespace pipit
