#include "jetstream/follow/follower.h"

#include <algorithm>
#include <utility>

#include "jetstream/follow/earlier_copies.h"
#include "jetstream/follow/mirror.h"
#include "jetstream/setup/missed_ranges.h"
#include "jetstream/stream/copy_wait.h"
#include "jetstream/stream/shard.h"
#include "jetstream/stream/stream.h"
#include "protocol/jetstream/stream_identity.h"

namespace pipit::js {

Follower::Follower(FollowerWorld& world, SetupRef stream, StreamSource source)
    : world_(world),
      stream_(std::move(stream)),
      source_(std::move(source)),
      origin_(source_),
      remote_(RemoteOrigin::is_for(source_)
                  ? std::make_unique<RemoteOrigin>(world, *stream_, source_)
                  : nullptr) {}

FollowReport Follower::report() const {
  const std::lock_guard lock(mutex_);
  FollowReport report = report_;
  if (seen_at_ns_ != 0)
    report.active_ns = std::max<int64_t>(world_.clock.monotonic_ns() - seen_at_ns_, 0);
  return report;
}

void Follower::tell(std::optional<ApiError> error) {
  if (knows_other_history()) on_other_history();
  const std::lock_guard lock(mutex_);
  report_.error = std::move(error);
  report_.leftover = leftover_;
  if (remote_) report_.former_consumer = remote_->former_consumer();
  if (remote_) report_.undeleted_consumer = remote_->undeleted_consumer();
  report_.may_repeat = may_repeat_;
}

// Is nothing under way any more?
bool Follower::settled(const store::Commits& commits) {
  if (under_way_ == 0) return true;
  if (commits.is_pending(under_way_, stream_->ack_when)) return false;
  const CommitOutcome outcome = commits.outcome(ticket_, stream_->ack_when);
  if (outcome == CommitOutcome::pending) return false;
  may_lack_removals_ |= commits.outcome(under_way_, stream_->ack_when) != CommitOutcome::committed;
  if (std::exchange(ends_refusal_, false) && outcome == CommitOutcome::committed) set_refusal({});
  if (outcome == CommitOutcome::failed)
    refused(commits.error(ticket_, ticket_, stream_->ack_when).to_error());
  if (outcome != CommitOutcome::committed) {
    next_ = safe_next_;
    // If the outcome is unknown, rewinding could copy the batch twice. Only the stream shows what it has.
    if (remote_ || outcome == CommitOutcome::unknown) {
      met_.reset();
      begun_ = false;
    }
    retry_at_ns_ = world_.clock.monotonic_ns() + kRetryNs;
  }
  under_way_ = 0;
  return true;
}

std::optional<Follower::Passed> Follower::publish_position() {
  if (remote_) return std::nullopt;
  const Position now{begun_ ? met_ : nullptr, from_, under_way_ == 0 ? next_ : safe_next_};
  std::unique_lock lock(mutex_);
  const Position before = std::exchange(position_, now);
  lock.unlock();
  if (!now.origin || now.origin->config.retention == Retention::limits) return std::nullopt;
  const bool continues = before.origin && before.origin->is_same(*now.origin);
  const uint64_t first = continues ? before.next : 1;
  if (first >= now.next) return std::nullopt;
  return Passed{now.origin, {first, now.next - 1}};
}

Interest::Need Follower::need(const StreamSetup& stream, uint64_t seq,
                              std::string_view subject) const {
  if (remote_ || !origin_.takes(subject)) return Interest::Need::none;
  const std::lock_guard lock(mutex_);
  if (!position_.origin || !position_.origin->is_same(stream) || seq >= position_.next)
    return Interest::Need::waiting;
  return seq >= position_.from ? Interest::Need::done : Interest::Need::none;
}

// The lock of the store orders the flag and the state: either this sees a new message, or the stream sees the flag.
bool Follower::rest() {
  if (!is_idle_ || !met_ || met_->config.retention != Retention::limits) return false;
  *met_->has_resting_followers = true;
  const auto state = met_->store->state(met_->id);
  return state && state.value().last_seq < next_;
}

bool Follower::step(const Progress& progress) {
  is_idle_ = false;
  // The store may have taken back the deletions of what was copied. A new beginning has the origin examine all of it again.
  const uint64_t failures = progress.failures();
  if (wait_ != nullptr && (failures != failures_ || wait_->is_over())) wait_.reset();
  if (std::exchange(failures_, failures) != failures && met_ &&
      met_->config.retention != Retention::limits) {
    met_.reset();
    begun_ = false;
    retry_at_ns_ = world_.clock.monotonic_ns() + kRetryNs;
  }
  if (!started_.load(std::memory_order_relaxed) || stopped_ || !settled(progress.commits()))
    return false;
  if (wait_ != nullptr) return false;
  // An import writes the positions after the messages, and its streams come one by one.
  if (!begun_ && world_.settings.is_importing()) return false;
  const int64_t now = world_.clock.monotonic_ns();
  // While the disk is behind, the batches of many followers would add up in memory.
  if (now < retry_at_ns_ || stream_->store->is_behind()) return false;
  if (remote_) return step_remote();
  const SetupRef origin = world_.find(source_.name);
  if (!origin) {
    met_.reset();
    leftover_.clear();
    const ApiError missing = api_error(JsErr::stream_not_found);
    if (report_.error != missing)
      world_.settings.log(Settings::Say::info, "JetStream stream '" + stream_->name() +
                                                   "' waits for its origin '" + source_.name +
                                                   "': " + missing.description);
    set_refusal({});
    tell(missing);
    return false;
  }
  if ((!met_ || !met_->is_same(*origin)) && !meet(origin)) return false;
  met_ = origin;
  if (check_.is_due()) {
    if (const auto state = origin->store->state(origin->id))
      check_.compare(origin->life_ns(), state.value());
    tell(check_.error());
  }
  Work work;
  Copies& copies = work.copies;
  const bool is_read = read(*origin, copies);
  see(copies.messages.size());
  at_rest(next_, copies.messages.size() + beyond_);
  tend_inherited(origin);
  prepare(copies);
  if (copies.messages.empty() && copies.skip_to == 0) {
    is_idle_ = at_end_;
    if (is_read) set_refusal({});
    return is_read && !at_end_;
  }
  const uint64_t behind = copies.messages.empty() ? next_ : copies.messages.back().seq + 1;
  if (!deliver(work)) return false;
  const CopyOutcome& outcome = work.outcome;
  if (outcome.moved) {
    met_.reset();  // begins again behind what is there
    begun_ = false;
    return false;
  }
  taken(copies, outcome);
  safe_next_ = next_;
  ticket_ = outcome.ticket;
  under_way_ = outcome.through;
  const size_t left = copies.messages.size() - outcome.taken;
  if (outcome.taken > 0) copied_ = copies.messages[outcome.taken - 1].seq;
  see(left);
  next_ = left == 0 ? behind : copies.messages[outcome.taken].seq;
  if (outcome.refused) {
    refused(*outcome.refused, left == 0 ? 0 : next_);
    return false;
  }
  if (is_read) end_refusal();
  return pace(outcome) && under_way_ == 0 && (left > 0 || !at_end_);
}

// False: the stream waits for its copies for MQTT sessions, which wake the follower. Since the rest of a batch is read and checked
// again after each wait, the next batch is little more than the stream has taken.
bool Follower::pace(const CopyOutcome& outcome) {
  constexpr size_t kFewMessages = 16;
  wait_ = outcome.wait;
  if (wait_ == nullptr || outcome.taken > 0)
    batch_messages_ = std::clamp(2 * (wait_ == nullptr ? batch_messages_ : outcome.taken),
                                 kFewMessages, kBatchMessages);
  if (wait_ == nullptr) return true;
  wait_->watch(world_.wake);
  return wait_->is_over();
}

// `left`: messages that were read and are not copied.
void Follower::see(size_t left) {
  const std::lock_guard lock(mutex_);
  seen_at_ns_ = world_.clock.monotonic_ns();
  report_.lag = left + beyond_;
  report_.seq = copied_;
}

// True: next_ is where to read on.
bool Follower::meet(const SetupRef& origin) {
  const auto state = origin->store->committed(origin->id, store::Patience::wait);
  if (!state) return false;
  begun_ = can_begin();
  if (!begun_) return false;
  if (const auto found = find_start(origin, state.value()); !found) {
    begun_ = false;
    met_.reset();
    if (found.error().code != Errc::not_found && found.error().code != Errc::closed)
      refused(found.error());
    return false;
  }
  tell(check_.error());
  if (check_.has_other_history()) {
    begun_ = false;
    met_.reset();
    retry_at_ns_ = world_.clock.monotonic_ns() + kRetryNs;
    beyond_ = origin->store->state(origin->id).value_or({}).messages;
    see(0);
    return false;
  }
  // The origin of an empty mirror may have been recreated. The mirror cannot detect that, and keeps its position.
  if (next_ > std::max(state.value().last_seq + 1, source_.opt_start_seq))
    world_.settings.log(Settings::Say::warning,
                        "JetStream stream '" + stream_->name() + "' has copied '" + source_.name +
                            "' up to " + std::to_string(next_ - 1) + ", which now ends at " +
                            std::to_string(state.value().last_seq) +
                            ": copying resumes when the origin passes the former sequence");
  return true;
}

Result<void> Follower::check_history(const StreamSetup& origin,
                                     const store::CommittedState& state) {
  PIPIT_TRY(check_.load());
  const auto own = stream_->store->state(stream_->id);
  if (!own) return own.error();
  auto there = origin.store->state(origin.id);
  if (!there) return there.error();
  const auto position = position_of_mirror(*stream_);
  if (!position) return position.error();
  const auto found = origin.store->read(origin.id, position.value().seq);
  if (found.has_failed()) return found.error();
  check_.begin(own.value().last_seq, own.value().last_ts_ns, stream_identity(origin.life_ns()));
  // An uncommitted message cannot be compared yet, and this mirror has copied none.
  there.value().last_seq = state.last_seq;
  if (found.is_found()) check_.compare(position.value(), {found.value().seq, found.value().ts_ns});
  check_.compare(origin.life_ns(), there.value());
  return {};
}

Result<void> Follower::find_start(const SetupRef& origin, const store::CommittedState& state) {
  PIPIT_TRY(inherited_.load());
  if (stream_->config.mirror) PIPIT_TRY(check_history(*origin, state));
  if (check_.has_other_history()) return {};
  if (std::string fault = origin->consumers->fault(); !fault.empty())
    return Error{Errc::io, 0, "follower", std::move(fault)};
  const auto found = inherited_.find(world_.homes, origin, origin_);
  if (!found) return found.error();
  const std::optional<InheritedConsumer::Found>& former = found.value();
  // A restore has taken the consumer back in time, or put it ahead of other copies.
  continues_ = former && former->fits && origin->restored_ns == 0 && inherited_.is_marked();
  const auto first = begin(*origin, state);
  if (!first) return first.error();
  from_ = safe_next_ = next_ = std::max(first.value(), continues_ ? former->next : 0);
  if (former || origin->config.retention == Retention::workqueue) {
    const auto brought = brought_from(*origin);
    if (!brought) return brought.error();
    from_ = brought.value();
  }
  replaces_ = false;
  leftover_.clear();
  if (former) return succeed(*former, *origin, state);
  inherited_.unmark();
  return {};
}

// Decides whether nats-server's consumer may be deleted. Each message that it holds below next_ has to be copied.
Result<void> Follower::succeed(const InheritedConsumer::Found& former, const StreamSetup& origin,
                               const store::CommittedState& state) {
  const auto own = stream_->store->state(stream_->id);
  const auto passed = message_before(origin, next_);
  if (passed.has_failed()) return passed.error();
  const auto configured = configured_start(source_, origin, state);
  if (!configured) return configured.error();
  // nats-server has copied these and not acknowledged them yet, unless a mirror has its sequences from another life of the origin.
  if (continues_ && own && next_ <= state.last_seq + 1 &&
      (!passed.is_found() || passed.value().ts_ns <= own.value().last_ts_ns))
    from_ = std::min(from_, std::max(former.next, configured.value()));
  const auto held = origin.store->list(origin.id, origin_.filter(), former.next, 1);
  if (!held) return held.error();
  replaces_ = former.fits && (held.value().empty() || held.value().front() >= from_);
  if (!replaces_) leftover_ = inherited_.name();
  return {};
}

// After the position is noted, and before publish_position() lets the origin delete what was copied.
void Follower::tend_inherited(const SetupRef& origin) {
  if (std::exchange(replaces_, false)) inherited_.remove(world_.homes, origin);
  if (leftover_.empty() || origin->consumers->find(leftover_) != nullptr) return;
  leftover_.clear();
  tell(check_.error());
}

// Where to begin is read from the stream, so what one before this has brought has to be committed.
bool Follower::can_begin() {
  const auto own = stream_->store->state(stream_->id);
  const auto committed = stream_->store->committed(stream_->id);
  if (!own || !committed) return false;
  if (!begin_behind_) begin_behind_ = own.value().last_seq;
  return committed.value().last_seq >= std::min(*begin_behind_, own.value().last_seq);
}

// The jobs that were copied last before the server ended may still be in the queue. Their copies are the proof: from the
// returned sequence to next_, each job that this follower wants has one.
Result<uint64_t> Follower::brought_from(const StreamSetup& origin) const {
  uint64_t from = next_;
  const auto own = stream_->store->state(stream_->id);
  const auto queue = origin.store->committed(origin.id);
  // A mirror that is ahead of its queue has copies of another life. They are no proof for the jobs that are still to come.
  if (!own || !queue || next_ > queue.value().last_seq + 1) return from;
  const store::SubjectFilter filter = origin_.filter();
  uint64_t others = 0;  // messages that are no copy of a job in the queue
  for (uint64_t below = own.value().last_seq + 1;
       from > queue.value().first_seq && others < world_.note_every;) {
    const auto copy = message_before(*stream_, below);
    if (copy.has_failed()) return copy.error();
    if (!copy.is_found()) break;
    below = copy.value().seq;
    const uint64_t copied = seq_at_origin(copy.value());
    if (copied == 0 || copied >= from) {
      ++others;
      continue;
    }
    const auto job = origin.store->read(origin.id, copied);
    if (job.has_failed()) return job.error();
    if (job.is_gone()) ++others;  // jobs are not deleted in their order
    if (job.is_found() && !is_copy_of(copy.value(), job.value())) break;
    const auto after = origin.store->list(origin.id, filter, copied + 1, 1);
    if (!after) return after.error();
    if (!after.value().empty() && after.value().front() < from) break;
    from = copied;
  }
  return from;
}

bool Follower::read(const StreamSetup& origin, Copies& copies) {
  const store::SubjectFilter filter = origin_.filter();
  size_t bytes = 0;
  uint64_t from = next_;
  at_end_ = false;
  const auto state = origin.store->committed(origin.id);
  if (!state) return false;
  const auto listed = origin.store->list(origin.id, filter, from, batch_messages_);
  if (!listed) {
    if (!listed.failed_with(StoreErrc::no_stream)) refused(listed.error().to_error());
    return false;
  }
  bool is_read = true;
  const std::vector<uint64_t>& sequences = listed.value();
  size_t done = 0;
  for (; done < sequences.size() && bytes < kBatchBytes; ++done) {
    auto message = origin.store->read(origin.id, sequences[done]);
    if (message.has_failed()) {
      is_read = false;
      refused(message.error().to_error());
      break;
    }
    from = sequences[done] + 1;
    if (message.is_gone()) continue;
    bytes += message.value().subject.size() + message.value().headers.size() +
             message.value().payload.size();
    copies.messages.push_back(std::move(message).value());
  }
  at_end_ = done == sequences.size() && done < batch_messages_;
  if (stream_->config.mirror && !source_.takes_all())
    note_missed_in(*stream_, origin,
                   {next_, at_end_ && copies.messages.empty() ? state.value().last_seq : from - 1});
  const auto reread_from =
      sift(copies.messages, at_end_, origin.config.retention == Retention::limits);
  if (!reread_from) {
    copies.messages.clear();
    at_end_ = false;
    refused(reread_from.error());
    return false;
  }
  for (store::StoredMessage& message : copies.messages) adapt(message);
  if (reread_from.value() != 0) {
    next_ = from = reread_from.value();
    at_end_ = false;
  } else if (copies.messages.empty()) {
    // What the filter does not take need not be looked at again.
    next_ = std::max(from, at_end_ ? state.value().last_seq + 1 : 0);
  }
  beyond_ = 0;
  if (at_end_) return is_read;
  // The lag includes uncommitted messages.
  const store::StreamState all = origin.store->state(origin.id).value_or({});
  const uint64_t first = std::max(from, all.first_seq);
  if (first <= all.last_seq) beyond_ = std::min(all.last_seq - first + 1, all.messages);
  return is_read;
}

// False: the stream is not there any more, or the server stops.
bool Follower::deliver(Work& work) {
  const auto is_there = world_.homes.run(world_.homes.of(stream_->name()), [&](Shard& shard) {
    Stream* const target = shard.find_same(*stream_);
    if (target != nullptr) work.outcome = hand_over(*target, work.copies);
    return target != nullptr;
  });
  if (!is_there) stopped_ = true;
  return is_there.value_or(false);
}

// A failing disk accepts a batch, and takes it back later.
void Follower::end_refusal() {
  ends_refusal_ = under_way_ != 0;
  if (!ends_refusal_) set_refusal({});
}

void Follower::set_refusal(const std::string& why) {
  const std::lock_guard lock(mutex_);
  report_.refusal = why;
}

void Follower::refused(Error error, uint64_t seq) {
  if (error.code == Errc::denied && seq != 0)
    error.text += ": change this stream's configuration, or delete message " + std::to_string(seq) +
                  " at the origin";
  refused(error);
}

// It is tried again, and said once.
void Follower::refused(const Error& error) {
  retry_at_ns_ = world_.clock.monotonic_ns() + kRetryNs;
  if (error.code == Errc::slow_consumer) return;
  if (report_.refusal == error.text) return;
  set_refusal(error.text);
  world_.settings.log(Settings::Say::warning, "JetStream stream '" + stream_->name() +
                                                  "' cannot store messages from '" + source_.name +
                                                  "': " + error.text);
}

}  // namespace pipit::js
