// Shard: what JetStream keeps on one reactor: the streams that live there, and the publishes that
// wait for the disk. All acknowledgements of a turn leave together at its end.
//
// Owned by the Manager, used on its reactor; progress() is for the store's thread. When the reactor
// closes, host() is null from then on and streams refuse everything.
#pragma once
#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "jetstream/config/settings.h"
#include "jetstream/consumer/interest.h"
#include "jetstream/consumer/restored_consumer.h"
#include "jetstream/runtime/host.h"
#include "jetstream/runtime/timer_queue.h"
#include "jetstream/schedule/time_zones.h"
#include "jetstream/setup/stream_setup.h"
#include "jetstream/stream/ack_queue.h"
#include "jetstream/stream/atomic_batches.h"
#include "jetstream/stream/js_clock.h"
#include "jetstream/stream/open_batches.h"
#include "jetstream/stream/progress.h"
#include "jetstream/stream/stream_waiters.h"
#include "jetstream/stream/turn_queue.h"
#include "protocol/instant.h"
#include "server/buffers/budget/memory_tally.h"

namespace pipit::js {

class DirectReader;
class Stream;
struct JobStreams;

class Shard final : public Guest {
 public:
  Shard(const Settings& settings, JsClock& clock, DirectReader& reader, ServerBatches& batches,
        size_t home);
  ~Shard() override;

  // Before its first turn.
  void move_in(Host& host) { host_ = &host; }
  Host* host() { return host_; }
  const PeerTime& peer_time() const {
    return host_ != nullptr ? host_->peer_time() : PeerTime::without_pauses();
  }
  const Settings& settings() const { return settings_; }
  JsClock& clock() { return clock_; }
  TimeZones& zones() { return zones_; }
  DirectReader& reader() { return reader_; }
  BatchRoom& batch_room() { return batch_room_; }
  ServerBatches& batches() { return batches_; }
  StreamWaiters& waiters() { return waiters_; }
  TurnQueue& turns() { return turns_; }
  size_t home() const { return home_; }  // its number

  // The stream begins to listen. False: a subject was refused; it has not begun.
  // `restored` as in Stream::open().
  bool open(SetupRef setup, const RestoredConsumers* restored = nullptr);
  void update(const SetupRef& setup);
  // It listens no more, and is gone when its last publish was answered.
  void close(const std::string& name);
  Stream* find(const std::string& name);
  // Null also if another stream has that name by now.
  Stream* find_same(const StreamSetup& setup);

  // Before its first turn: as Progress::share().
  void share(const store::Commits& commits, std::function<void()> on_wait = {});
  // [store thread] For what was appended to the store on disk.
  Progress& progress() { return progress_; }

  // For Stream: an append that waits.
  void wait(AckWhen when, const PendingAck& ack, const AckTexts& texts);
  // Calls `then` with the outcome of the tickets [first, last] once it is not pending, after the replies that are already
  // queued. At once if `last` is 0.
  using Settled = std::function<void(CommitOutcome)>;
  void when_settled(AckWhen when, store::Ticket first, store::Ticket last, Settled then);
  void when_settled(AckWhen when, store::Ticket ticket, Settled then) {
    when_settled(when, ticket, ticket, std::move(then));
  }
  // The failures of the store that consumers know of, and have written their whole states for.
  uint64_t known_failures() const { return failures_; }
  // The first ticket after those failures. A consumer's note builds on its earlier notes from here on.
  store::Ticket notes_from() const { return notes_from_; }
  // For Stream: sends the error replies for all writes that have failed so far, before the stream accepts
  // the next message.
  void tell_failures();

  // For Stream: its tend() is called by that time; none: it need not be.
  void tend_at(Stream& stream, Instant at);
  // For Stream: it appended, and has the store write that out at the end of the turn, all at once.
  void write_out(store::Store& store) { to_write_ = &store; }
  // For Stream: its deliver() is called at the end of this turn, or of the next one.
  void deliver_soon(Stream& stream);
  // For Stream: so many more of them defer publishes.
  void defers(int more) { deferring_.fetch_add(more); }
  // [any thread] Does one of them?
  bool defers() const { return deferring_.load() != 0; }
  // For Stream: a stream in memory has something new, which no store's thread will tell of.
  void changed() { changed_ = true; }
  // Before its first turn: who is told so, once a turn.
  void tell_changes(std::function<void()> tell) { tell_changes_ = std::move(tell); }
  // A Stream calls rouse_followers() for a new message, to wake its idle mirrors and sources. tell_rousing() sets the
  // function that wakes them, before the first turn.
  void rouse_followers(const std::string& stream) const { rouse_(stream); }
  void tell_rousing(std::function<void(const std::string& stream)> rouse) {
    rouse_ = std::move(rouse);
  }
  // For Stream: whether mirrors and sources still need a message. ask_followers() sets the function that answers, before the
  // first turn. An empty subject asks whether the stream has any mirror or source.
  using AskFollowers =
      std::function<Interest::Need(const StreamSetup&, uint64_t seq, std::string_view subject)>;
  Interest::Need need_of_followers(const StreamSetup& stream, uint64_t seq,
                                   std::string_view subject) const {
    return followers_ ? followers_(stream, seq, subject) : Interest::Need::none;
  }
  void ask_followers(AskFollowers ask) { followers_ = std::move(ask); }

  // Before its first turn. Without it no consumer knows other streams.
  void use(JobStreams& streams) { job_streams_ = &streams; }
  JobStreams* job_streams() const { return job_streams_; }

  // For a stop: ends the waiting pulls of clients. has_replied() is true once the replies that now wait for a commit have left
  // the host.
  void begin_last_replies();
  bool has_replied() const;
  // For lame duck mode: awaits_publishes() is true until the host has the replies to all publishes that have arrived by now.
  void await_publishes();
  bool awaits_publishes() const { return host_ != nullptr && reply_waits_ > 0; }

  // Guest
  void turn() override;
  void alarm() override;
  void has_room(Bottleneck bottleneck) override { turns_.open(bottleneck); }
  void server_stops() override;
  void closed() override;

 private:
  void await_queued_replies(AckWhen when);
  void write_out();
  void settle();
  void release(AckQueue& queue, AckWhen when);
  void bury();
  void tend();
  void follow_clock();
  void deliver();
  void set_alarm();

  const Settings& settings_;
  JsClock& clock_;
  TimeZones zones_;
  DirectReader& reader_;
  const size_t home_;
  Host* host_ = nullptr;
  ServerBatches& batches_;
  BatchRoom batch_room_;
  TurnQueue turns_;
  std::map<std::string, std::unique_ptr<Stream>, std::less<>> streams_;
  std::vector<std::unique_ptr<Stream>> closing_;
  AckQueue durable_, written_;
  MemoryTally waiting_memory_;  // of batches and acknowledgements
  Progress progress_;
  bool waits_ = false, is_releasing_ = false;
  TimerQueue<Stream> timers_;  // for tend()
  std::vector<Stream*> to_deliver_;
  int64_t alarm_ns_ = 0;   // what the host was asked to wake at; 0: not
  uint64_t failures_ = 0;  // that streams know of
  uint64_t failures_told_ = 0;
  store::Ticket notes_from_ = 1;
  uint64_t clock_steps_ = clock_.system_steps();  // that streams know of
  store::Store* to_write_ = nullptr;              // there is one that writes
  std::atomic<int> deferring_{0};
  size_t reply_waits_ = 0;  // of begin_last_replies() and await_publishes()
  bool changed_ = false;
  std::function<void()> tell_changes_;
  std::function<void(const std::string&)> rouse_;
  AskFollowers followers_;
  StreamWaiters waiters_;
  JobStreams* job_streams_ = nullptr;
  std::map<uint64_t, Settled> tasks_;  // of when_settled()
  uint64_t last_task_ = 0;
};

}  // namespace pipit::js
