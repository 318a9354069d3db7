#include "jetstream/stream/shard.h"

#include <algorithm>

#include "jetstream/config/job_keys.h"
#include "jetstream/stream/direct_reader.h"
#include "jetstream/stream/stream.h"

namespace pipit::js {
namespace {

constexpr int64_t kTendAgainNs = 1'000'000'000;  // after the store failed
constexpr uint64_t kMemoryStep = uint64_t{16} << 10;

}  // namespace

Shard::Shard(const Settings& settings, JsClock& clock, DirectReader& reader, ServerBatches& batches,
             size_t home)
    : settings_(settings),
      clock_(clock),
      zones_(settings.read_time_zone),
      reader_(reader),
      home_(home),
      batches_(batches),
      waiting_memory_(settings.memory->gauge(MemoryKind::store_writes)) {
  batch_room_.bytes_max = static_cast<uint64_t>(settings.max_buffered_bytes);
}

Shard::~Shard() = default;

void Shard::share(const store::Commits& commits, std::function<void()> on_wait) {
  progress_.share(commits, std::move(on_wait));
  failures_ = failures_told_ = progress_.failures();
  notes_from_ = commits.first_unfailed();
}

bool Shard::open(SetupRef setup, const RestoredConsumers* restored) {
  if (host_ == nullptr) return false;
  auto stream = std::make_unique<Stream>(*this, std::move(setup));
  if (!stream->open(restored)) return false;
  const std::string& name = stream->setup().name();
  streams_[name] = std::move(stream);
  return true;
}

Stream* Shard::find(const std::string& name) {
  const auto found = streams_.find(name);
  return found == streams_.end() ? nullptr : found->second.get();
}

Stream* Shard::find_same(const StreamSetup& setup) {
  Stream* const stream = find(setup.name());
  return stream != nullptr && stream->setup().is_same(setup) ? stream : nullptr;
}

void Shard::update(const SetupRef& setup) {
  if (Stream* const stream = find(setup->name())) stream->update(setup);
}

void Shard::close(const std::string& name) {
  const auto found = streams_.find(name);
  if (found == streams_.end()) return;
  found->second->close();
  timers_.set(*found->second, 0);
  std::erase(to_deliver_, found->second.get());
  closing_.push_back(std::move(found->second));
  streams_.erase(found);
}

void Shard::wait(AckWhen when, const PendingAck& ack, const AckTexts& texts) {
  (when == AckWhen::written ? written_ : durable_).push(ack, texts);
}

void Shard::when_settled(AckWhen when, store::Ticket first, store::Ticket last, Settled then) {
  if (when == AckWhen::at_once || last == 0) return then(CommitOutcome::committed);
  PendingAck ack;
  ack.first = first;
  ack.ticket = ack.through = last;
  ack.seq = ++last_task_;
  tasks_.emplace(ack.seq, std::move(then));
  wait(when, ack, {});
}

void Shard::tell_failures() {
  if (is_releasing_) return;  // a reply has caused a publish
  const uint64_t failures = progress_.failures();
  if (std::exchange(failures_told_, failures) != failures) settle();
}

void Shard::turn() {
  tend();  // first, as settle() also says that there is something to wait for
  write_out();
  settle();
  if (turns_.has_open())
    turns_.serve([](Consumers* owner, Consumer* consumer) { owner->give_turn(*consumer); });
  if (!to_deliver_.empty()) {
    deliver();
    settle();  // what that waits for
    set_alarm();
  }
  if (!closing_.empty()) bury();
  if (std::exchange(changed_, false) && tell_changes_) tell_changes_();
  write_out();  // what the answers have brought about
  waiting_memory_.set(batch_room_.bytes + durable_.memory_bytes() + written_.memory_bytes(),
                      kMemoryStep);
}

void Shard::deliver_soon(Stream& stream) {
  if (!std::exchange(stream.delivers_soon(), true)) to_deliver_.push_back(&stream);
}

// Those who have more to do go on in the next turn, which comes at once.
void Shard::deliver() {
  for (Stream* const stream : std::exchange(to_deliver_, {})) {
    stream->delivers_soon() = false;
    stream->deliver();
  }
}

void Shard::write_out() {
  if (to_write_ != nullptr) std::exchange(to_write_, nullptr)->write_out();
}

void Shard::tend_at(Stream& stream, Instant at) {
  if (timers_.bring_forward(stream, at.ns())) set_alarm();
}

void Shard::set_alarm() {
  const int64_t next_ns = !to_deliver_.empty() ? clock_.monotonic_ns() : timers_.next_ns();
  if (host_ == nullptr || std::exchange(alarm_ns_, next_ns) == next_ns) return;
  host_->wake_at(next_ns < 0 ? Instant::past().ns() : next_ns);
}

void Shard::alarm() {
  alarm_ns_ = 0;
  (void)clock_.wall_ns();  // finds a step at once
}

void Shard::follow_clock() {
  const uint64_t steps = clock_.system_steps();
  if (std::exchange(clock_steps_, steps) == steps) return;
  for (const auto& [name, stream] : streams_) stream->clock_was_set();
}

// What streams do by themselves when its time has come.
void Shard::tend() {
  if (host_ == nullptr) return;
  const uint64_t failures = progress_.failures();
  if (timers_.next_ns() == 0 && failures == failures_ && clock_steps_ == clock_.system_steps())
    return set_alarm();
  const Instant now = clock_.now();
  follow_clock();
  if (std::exchange(failures_, failures) != failures) {
    notes_from_ = progress_.commits().first_unfailed();
    for (const auto& [name, stream] : streams_) stream->store_failed(now + kTendAgainNs);
  }
  // Who wants to go on at once does so in the next turn.
  std::vector<Stream*> due;
  while (Stream* const stream = timers_.pop_due(now.ns())) {
    due.push_back(stream);
    alarm_ns_ = 0;  // it has gone off
  }
  for (Stream* const stream : due) tend_at(*stream, stream->tend(now));
  set_alarm();
}

void Shard::settle() {
  if (durable_.empty() && written_.empty()) {
    if (waits_) progress_.rest();
    waits_ = false;
    return;
  }
  waits_ = true;
  progress_.watch();
  is_releasing_ = true;
  release(durable_, AckWhen::durable);
  release(written_, AckWhen::written);
  is_releasing_ = false;
}

void Shard::release(AckQueue& queue, AckWhen when) {
  const store::Commits& commits = progress_.commits();
  for (; !queue.empty(); queue.pop()) {
    const PendingAck& ack = queue.front();
    const store::Ticket first = ack.first != 0 ? ack.first : ack.ticket;
    const CommitOutcome outcome = commits.outcome(first, ack.ticket, when);
    const bool is_stored = outcome == CommitOutcome::committed;
    if (outcome == CommitOutcome::pending ||
        (is_stored && ack.through != ack.ticket && commits.is_pending(ack.through, when)))
      break;
    if (ack.stream == nullptr) [[unlikely]]
      tasks_.extract(ack.seq).mapped()(outcome);
    else if (is_stored)
      ack.stream->stored(ack, queue.texts());
    else
      ack.stream->failed(ack, queue.texts(), commits.error(first, ack.ticket, when));
  }
}

void Shard::bury() {
  std::erase_if(closing_, [](const auto& stream) { return stream->pending() == 0; });
}

void Shard::await_queued_replies(AckWhen when) {
  // No ticket is older, so the callback waits only for the replies that are queued before it.
  constexpr store::Ticket kOldest = 1;
  ++reply_waits_;
  when_settled(when, kOldest, [this](CommitOutcome) { --reply_waits_; });
}

void Shard::await_publishes() {
  if (host_ == nullptr) return;
  const auto await_queues = [this] {
    if (!durable_.empty()) await_queued_replies(AckWhen::durable);
    if (!written_.empty()) await_queued_replies(AckWhen::written);
  };
  await_queues();
  if (!defers()) return;
  for (const auto& [name, stream] : streams_) {
    if (!stream->defers()) continue;
    ++reply_waits_;
    stream->do_behind([this, await_queues] {
      await_queues();
      --reply_waits_;
    });
  }
}

void Shard::begin_last_replies() {
  if (host_ == nullptr) return;
  for (const auto& [name, stream] : streams_) {
    // Outboxes and MQTT sessions still run, and would take the status for the loss of their consumer.
    if (!is_servers_own(stream->setup().config)) stream->consumers().end_pulls();
    if (stream->pending() != 0) await_queued_replies(stream->setup().ack_when);
  }
}

bool Shard::has_replied() const {
  return host_ == nullptr || (reply_waits_ == 0 && !host_->has_unsent());
}

void Shard::server_stops() {
  // Records a recent clock step now. The next start would take it for downtime.
  (void)clock_.wall_ns();
  follow_clock();
  for (const auto& [name, stream] : streams_) stream->server_stops();
  write_out();
  for (const auto& [name, stream] : streams_) {
    stream->consumers().end_pulls();
    stream->consumers().prepare_next_start();
  }
}

void Shard::closed() {
  host_ = nullptr;
  waiters_.wake_all(true);
}

}  // namespace pipit::js
