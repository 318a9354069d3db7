#include "jetstream/stream/copy_notes.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "jetstream/runtime/dropped_copies.h"
#include "jetstream/runtime/publish_results.h"
#include "jetstream/store/varint.h"
#include "jetstream/stream/copy_wait.h"
#include "jetstream/stream/direct_reader.h"
#include "jetstream/stream/shard.h"
#include "jetstream/stream/storage_limits.h"
#include "jetstream/stream/stream.h"
#include "protocol/jetstream/dead_letter.h"
#include "protocol/mqtt/queue_name.h"
#include "protocol/subject.h"
#include "protocol/to_size.h"

namespace pipit::js {
namespace {

constexpr std::string_view kCopiesKind = "copies";
constexpr uint64_t kKeepsQos = 1, kEmptyPayload = 2, kSkipsGroups = 4;
// For notes that are not yet written, and that no message's commit will cover.
constexpr int64_t kAnnounceAgainNs = 100'000'000;

// Notes store times as distances, which are short. A mirror's origin may state any time, so they wrap around.
int64_t distance_ns(int64_t later_ns, int64_t earlier_ns) {
  return static_cast<int64_t>(static_cast<uint64_t>(later_ns) - static_cast<uint64_t>(earlier_ns));
}

// Null for a memory stream, whose messages no start can find.
PublishResults* results_for(Shard& shard, const StreamSetup& setup) {
  if (shard.host() == nullptr || setup.memory_store != nullptr || setup.internal == nullptr)
    return nullptr;
  return shard.host()->publish_results();
}

CopyReason reason_for(const Publish& publish, const PublishResults& results) {
  if (publish.report != nullptr) return publish.report->owed.reason;
  if (publish.subject.starts_with('$') || is_bookkeeping(publish.headers)) return CopyReason::none;
  if (results.ledger.assumes_interest) return CopyReason::assumed;
  return results.may_have_interest() ? CopyReason::unrouted : CopyReason::none;
}

// The fields of a note, without the content and the stream of its message. Nothing: the note is malformed.
std::optional<OwedMessage> parse_copy_note(const store::StoredMessage& note, uint64_t& flags) {
  OwedMessage owed;
  owed.reason = static_cast<CopyReason>(note.subject[0]);
  VarintReader reader(note.payload);
  flags = reader.number();
  owed.original.seq = reader.number();
  owed.original.ts_ns = distance_ns(note.ts_ns, reader.signed_number());
  owed.noted_ns = distance_ns(note.ts_ns, reader.signed_number());
  owed.original.expires_ns = reader.signed_number();
  owed.subject = reader.text();
  owed.keeps_qos = (flags & kKeepsQos) != 0;
  owed.skips_groups = (flags & kSkipsGroups) != 0;
  if (!reader.ok()) return std::nullopt;
  return owed;
}

// How many of the messages precede the first rollup that would delete an earlier one of them, or a stored one from `kept_seq` on.
size_t count_before_rollup(const StreamSetup& setup, std::span<const Publish* const> messages,
                           uint64_t kept_seq, uint64_t last_seq) {
  for (size_t i = 0; i < messages.size(); ++i) {
    const Publish& rollup = *messages[i];
    if (rollup.rollup == Publish::Rollup::none) continue;
    if (rollup.rollup == Publish::Rollup::all || proto::has_wildcard(rollup.subject)) {
      if (i > 0 || kept_seq <= last_seq) return i;
      continue;
    }
    const auto has_subject = [&rollup](const Publish* each) {
      return each->subject == rollup.subject;
    };
    if (std::ranges::any_of(messages.first(i), has_subject) ||
        setup.store->find_last(setup.id, rollup.subject).value_or(0) >= kept_seq)
      return i;
  }
  return messages.size();
}

// How many of the messages the stream's limits take without removing a message from `kept_seq` on. A first message that the
// stream would reject counts, so that its append reports the error.
size_t count_before_limit(const StreamSetup& setup, std::span<const Publish* const> messages,
                          uint64_t kept_seq) {
  std::vector<store::NewMessage> trial;
  trial.reserve(messages.size());
  for (const Publish* const each : messages) trial.push_back(new_message(*each));
  size_t fitting = 0, too_many = trial.size() + 1;
  bool is_rejected = false;
  for (size_t count = trial.size(); count > fitting; count = (fitting + too_many) / 2) {
    const auto displaced = find_last_displaced(setup, std::span(trial).first(count));
    if (displaced && displaced.value() < kept_seq) {
      fitting = count;
    } else {
      too_many = count;
      is_rejected = !displaced;
    }
  }
  return is_rejected ? std::max<size_t>(fitting, 1) : fitting;
}

}  // namespace

bool has_session_records(const StreamSetup& setup) {
  store::SubjectFilter filter;
  filter.matches = [](std::string_view subject) { return subject != mqtt::kOldProgressSubject; };
  const auto found = setup.store->list(setup.id, filter, 1, 1);
  return !found || !found.value().empty();
}

bool is_bookkeeping(std::string_view headers) {
  if (headers.empty()) return false;
  const PublishHeaders asks(headers);
  return !asks[PublishHeader::schedule].empty() || asks.has(PublishHeader::marker_reason) ||
         letter::read(headers);
}

class CopyNotes::Backlog final : public CopyBacklog {
 public:
  Backlog(const StreamSetup& setup, const Settings& settings, PublishResults& account,
          uint64_t last_inherited)
      : results(account.weak_from_this()),
        dropped(settings.dropped_copies),
        account_(settings.account),
        store_(*setup.store),
        internal_(*setup.internal),
        id_(setup.id),
        name_(setup.name()),
        created_ns_(setup.created_ns),
        last_inherited_(last_inherited),
        inherited_(store_.state(id_, store::Patience::now).value_or({})) {}

  // 0 if there is no such stream. A failed write can undo its creation.
  store::StreamId notes() const { return internal_.find(id_, kCopiesKind); }

  Result<void> read(uint64_t& after, uint64_t through, OwedBatch& batch) override {
    const store::StreamId stream = notes();
    const size_t first = batch.messages.size();
    while (after < through && !batch.is_full()) {
      const auto note = store_.next(stream, {}, after + 1);
      if (note.has_failed()) return note.error();
      if (note.is_damaged()) {
        drop(DroppedCopies::Cause::deleted, 1);
        continue;
      }
      const bool is_wanted = note.is_found() && note.value().seq <= through;
      if (is_wanted) PIPIT_TRY(read_message(note.value(), batch, first));
      last_read = after = is_wanted ? note.value().seq : through;
    }
    return {};
  }

  Result<void> remove(uint64_t through) override {
    const auto removed = store_.remove(notes(), {1, through}, false);
    if (!removed && !removed.error().is_absent()) return removed.error();
    return {};
  }

  // [may wait for the disk] Keeps only the newest assumed notes. The other kinds have known subscribers. `now_ns` is Unix time;
  // with 0, no message counts as expired.
  void trim(uint64_t kept, int64_t now_ns) {
    is_trim_queued = false;
    const auto subject = static_cast<char>(CopyReason::assumed);
    const store::SubjectFilter assumed{{&subject, 1}, {}};
    std::unique_ptr<store::Snapshot> before;
    if (now_ns != 0)
      if (auto taken = store_.snapshot(notes())) before = std::move(taken).value();
    // Later notes do not count, because they may yet be retracted.
    const auto purged = store_.purge(notes(), assumed, last_settled + 1, kept);
    if (!purged) return;
    uint64_t count = purged.value().seq;
    if (before != nullptr) count -= count_expired(*before, assumed, count, now_ns);
    drop(DroppedCopies::Cause::not_loaded, count);
    dropped->log();
  }

  void drop(DroppedCopies::Cause cause, uint64_t count) {
    dropped->add(account_, name_, cause, count);
  }

  const std::weak_ptr<PublishResults> results;
  const std::shared_ptr<DroppedCopies> dropped;
  std::atomic<uint64_t> last_read{0};  // the reader has the messages of the notes up to this one
  std::atomic<bool> is_trim_queued{false};
  uint64_t next_trim = 0;  // the number of a note; each trim() scans all notes

 private:
  // Looks at the first `count` notes that the filter takes.
  static uint64_t count_expired(store::Snapshot& notes, const store::SubjectFilter& filter,
                                uint64_t count, int64_t now_ns) {
    constexpr uint64_t kListed = 4096;
    uint64_t expired = 0, flags = 0;
    for (uint64_t from = 0; count > 0;) {
      const auto numbers = notes.list(filter, from, to_size(std::min(count, kListed)));
      if (!numbers || numbers.value().empty()) break;
      for (const uint64_t number : numbers.value()) {
        const auto note = notes.read(number);
        const auto owed = note.is_found() ? parse_copy_note(note.value(), flags) : std::nullopt;
        if (owed && owed->original.has_expired(now_ns)) ++expired;
      }
      count -= numbers.value().size();
      from = numbers.value().back() + 1;
    }
    return expired;
  }

  // The messages of `batch` from the index `first` on are of this stream.
  Result<void> read_message(const store::StoredMessage& note, OwedBatch& batch, size_t first) {
    uint64_t flags = 0;
    std::optional<OwedMessage> owed = parse_copy_note(note, flags);
    const bool is_inherited = note.seq <= last_inherited_;
    // If a later note has the same sequence or a lower one, a message that looked deleted was never stored.
    while (owed && batch.messages.size() > first && batch.messages.back().is_deleted &&
           batch.messages.back().original.seq >= owed->original.seq)
      batch.messages.pop_back();
    if (!owed ||
        (is_inherited ? note.ts_ns < batch.stale_before_ns : owed->reason == CopyReason::routed)) {
      batch.count(0);
      return {};
    }
    AcceptedMessage& original = owed->original;
    auto found = store_.read(id_, original.seq);
    if (found.has_failed()) return found.error();
    // If the append has failed, another message may have the sequence.
    // After a power failure, a stream may skip the sequences of messages that it has not stored.
    const bool is_beyond_end =
        is_inherited ? original.seq > inherited_.last_seq || original.ts_ns > inherited_.last_ts_ns
                     : !found.is_found() && original.seq > committed_seq();
    if (found.is_found() ? found.value().ts_ns != original.ts_ns : is_beyond_end) {
      batch.count(0);
      return {};
    }
    owed->is_deleted = !found.is_found();
    if (found.is_found()) {
      store::StoredMessage& message = found.value();
      if (owed->subject.empty()) owed->subject = std::move(message.subject);
      owed->headers = std::move(message.headers);
      if ((flags & kEmptyPayload) == 0) owed->payload = std::move(message.payload);
      read_seq = original.seq;
    }
    batch.count(owed->headers.size() + owed->payload.size());
    original.stream = name_;
    original.created_ns = created_ns_;
    owed->may_be_queued = is_inherited || owed->reason == CopyReason::assumed;
    batch.messages.push_back(std::move(*owed));
    return {};
  }

  // The highest possible sequence if the stream was deleted.
  uint64_t committed_seq() const {
    return store_.committed(id_).transform(&store::CommittedState::last_seq).value_or(UINT64_MAX);
  }

  const std::string account_;
  store::Store& store_;
  InternalStreams& internal_;
  const store::StreamId id_;
  const std::string name_;
  const int64_t created_ns_;
  const uint64_t last_inherited_;       // the notes up to this one are from earlier runs
  const store::StreamState inherited_;  // of the stream after those runs
};

CopyNotes::~CopyNotes() { end_backlog(); }

void CopyNotes::make_backlog(uint64_t last_inherited) {
  backlog_ = std::make_shared<Backlog>(stream_.setup(), shard_.settings(),
                                       *results_for(shard_, stream_.setup()), last_inherited);
  last_note_ = last_due_ = last_inherited;
}

void CopyNotes::end_backlog() {
  if (backlog_ == nullptr) return;
  backlog_->is_closed = true;
  if (const auto results = backlog_->results.lock()) results->ledger.withdraw(backlog_);
  backlog_->dropped->log(/*is_final=*/true);
  backlog_.reset();
  next_at_ = {};
}

// Only a start or a change of the account loads the sessions at once. After a restore, the first MQTT client does.
void CopyNotes::open_sessions(bool is_restored) {
  const StreamSetup& setup = stream_.setup();
  const Settings& settings = shard_.settings();
  CopyLedger& ledger = results_for(shard_, setup)->ledger;
  const bool is_empty =
      setup.store->state(setup.id, store::Patience::now).value_or({}).messages == 0;
  ledger.assumes_interest = !is_empty && has_session_records(setup);
  if (!ledger.assumes_interest) return;
  if (settings.serves_mqtt) {
    if (!is_restored) ledger.is_loading = true;
  } else if (!settings.is_importing()) {
    settings.log(Settings::Say::warning,
                 "MQTT is off, but account " + settings.account +
                     " has stored MQTT sessions. Its file streams therefore write a note for each "
                     "message, which costs CPU time. To discard the sessions, delete the stream "
                     "$MQTT_sess");
  }
}

void CopyNotes::open(bool is_restored) {
  const StreamSetup& setup = stream_.setup();
  PublishResults* const results = results_for(shard_, setup);
  if (results == nullptr) return;
  if (setup.name() == mqtt::kSessionStream) open_sessions(is_restored);
  const store::StreamId notes = setup.internal->find(setup.id, kCopiesKind);
  if (notes == 0) return;
  const auto state = setup.store->state(notes, store::Patience::now);
  if (!state || state.value().messages == 0) return;
  make_backlog(state.value().last_seq);
  if (results->may_have_interest() || !backlog_->remove(last_note_)) return announce(last_note_);
  backlog_->last_read = backlog_->last_done = last_note_;
}

void CopyNotes::close() {
  PublishResults* const results = results_for(shard_, stream_.setup());
  if (backlog_ != nullptr && results != nullptr && results->may_have_interest()) {
    const auto notes =
        stream_.setup().store->state(backlog_->notes(), store::Patience::now).value_or({});
    const uint64_t last = std::min(last_due_, notes.last_seq);
    const uint64_t unread = last - std::min(last, backlog_->last_read.load());
    backlog_->drop(DroppedCopies::Cause::deleted, std::min(unread, notes.messages));
  }
  end_backlog();
  if (results != nullptr && stream_.setup().name() == mqtt::kSessionStream)
    results->ledger.assumes_interest = false;
}

StoreResult<void> CopyNotes::write(Publish& publish, Place place) {
  const StreamSetup& setup = stream_.setup();
  const PublishResults* const results = results_for(shard_, setup);
  const CopyReason reason = results == nullptr ? CopyReason::none : reason_for(publish, *results);
  if (reason == CopyReason::none) return {};
  if (place.seq == 0) {
    const auto state = setup.store->state(setup.id, store::Patience::now);
    if (!state) return state.error();
    place.seq = state.value().last_seq + 1 + place.preceding;
  }
  store::StreamSettings settings;
  settings.async = true;  // the following message's fsync covers it
  store::StreamId notes = 0;
  PIPIT_TRY(setup.internal->open(setup.id, kCopiesKind, std::move(settings), notes));

  uint64_t flags = kKeepsQos;
  std::string_view published_subject;
  if (publish.report != nullptr) {
    const PublishReport::Owed& owed = publish.report->owed;
    flags = (owed.by_link ? kKeepsQos : 0) | (publish.counter ? kEmptyPayload : 0) |
            (owed.skips_groups ? kSkipsGroups : 0);
    if (owed.subject != publish.subject) published_subject = owed.subject;
  }
  const int64_t now_ns = shard_.clock().wall_ns();
  const int64_t noted_ns =
      std::max(shard_.clock().system_ns(), results->ledger.last_subscribed_ns.load());
  std::string text;
  put_varint(text, flags);
  put_varint(text, place.seq);
  put_signed(text, distance_ns(now_ns, publish.ts_ns));
  put_signed(text, distance_ns(now_ns, noted_ns));
  put_signed(text, publish.copies_expire_ns());
  put_text(text, published_subject);
  const auto subject = static_cast<char>(reason);
  const auto note = setup.store->append(notes, {.subject = {&subject, 1},
                                                .payload = text,
                                                .ts_ns = now_ns,
                                                .more_comes = true,
                                                .beyond_limits = true});
  if (!note) return note.error();
  shard_.write_out(*setup.store);
  if (backlog_ == nullptr) make_backlog(0);
  last_note_ = note.value().seq;
  publish.copy_note = {last_note_, place.seq, note.value().ticket};
  if (reason != CopyReason::routed) {
    const bool is_first = backlog_->last_done >= last_due_;
    first_due_seq_ = is_first ? place.seq : std::min(first_due_seq_, place.seq);
    last_due_ = last_note_;
  }
  plan(Instant::past());
  return {};
}

void CopyNotes::confirm(Publish& publish, uint64_t seq) {
  const CommitOutcome outcome =
      shard_.progress().commits().outcome(publish.copy_note.ticket, AckWhen::written);
  if (outcome == CommitOutcome::failed || seq != publish.copy_note.seq)
    (void)write(publish, {.seq = seq});
}

std::shared_ptr<CopyWait> CopyNotes::make_wait() {
  if (backlog_ == nullptr) return nullptr;
  const uint64_t last_done = backlog_->last_done;
  if (last_done >= last_due_) return nullptr;
  // A failure may have rolled back the notes.
  const auto notes = stream_.setup().store->state(backlog_->notes(), store::Patience::now);
  auto results = backlog_->results.lock();
  if (!notes || last_done >= notes.value().last_seq || results == nullptr) return nullptr;
  return std::make_shared<CopyWait>(std::move(results), backlog_, last_done);
}

size_t CopyNotes::count_admitted(std::span<const Publish* const> messages,
                                 std::shared_ptr<CopyWait>& wait) {
  const StreamSetup& setup = stream_.setup();
  const StreamConfig& config = setup.config;
  const bool may_displace = config.max_msgs > 0 || config.max_bytes > 0 ||
                            config.max_msgs_per_subject > 0 || config.allow_rollup;
  const PublishResults* const results =
      setup.delivers_to_mqtt && may_displace ? results_for(shard_, setup) : nullptr;
  if (results == nullptr || !results->may_have_interest() || !results->ledger.holds_followers())
    return messages.size();
  std::shared_ptr<CopyWait> pending = make_wait();
  const auto state = setup.store->state(setup.id, store::Patience::now);
  if (!state || (pending == nullptr && messages.size() <= 1)) return messages.size();
  const uint64_t last_seq = state.value().last_seq;
  uint64_t kept_seq = last_seq + 1;
  if (pending != nullptr)
    kept_seq = std::min(kept_seq, std::max(first_due_seq_, backlog_->done_seq + 1));
  const size_t count = count_before_limit(
      setup, messages.first(count_before_rollup(setup, messages, kept_seq, last_seq)), kept_seq);
  // A message that exceeds max_bytes displaces even itself, which no wait can prevent.
  if (pending == nullptr) return std::max<size_t>(count, 1);
  if (count < messages.size()) wait = std::move(pending);
  return count;
}

void CopyNotes::retract(Publish& publish) {
  const uint64_t number = std::exchange(publish.copy_note.number, 0);
  if (number == 0) return;
  has_retracted_ = true;
  (void)stream_.setup().store->remove(backlog_->notes(), {number, number}, false);
}

void CopyNotes::plan(Instant at) {
  if (awaits_commit_) return;  // its end plans again
  next_at_ = earlier(next_at_, at);
  shard_.tend_at(stream_, next_at_);
}

void CopyNotes::look_again(Instant at) {
  if (backlog_ != nullptr) plan(at);
}

void CopyNotes::tend(Instant now) {
  if (!next_at_ || next_at_ > now) return;
  next_at_ = {};
  const StreamSetup& setup = stream_.setup();
  const uint64_t failures = shard_.progress().failures();
  const auto notes = setup.store->state(backlog_->notes(), store::Patience::now);
  const auto messages = setup.store->state(setup.id, store::Patience::now);
  if (!notes || !messages) return;
  last_note_ = notes.value().last_seq;
  awaits_commit_ = true;
  shard_.when_settled(setup.ack_when, messages.value().ticket,
                      [this, backlog = backlog_, through = last_note_, failures](CommitOutcome) {
                        if (backlog->is_closed) return;
                        awaits_commit_ = false;
                        // After a failure, newer notes may have reused these numbers.
                        if (shard_.progress().failures() == failures) return announce(through);
                        plan(Instant::past());
                      });
}

void CopyNotes::announce(uint64_t through) {
  PublishResults* const results = results_for(shard_, stream_.setup());
  const auto notes = stream_.setup().store->committed(backlog_->notes());
  if (results == nullptr || !notes) return;
  const uint64_t settled = std::min(through, notes.value().last_seq);
  const uint64_t due = std::min(last_due_, settled);
  const bool has_more_due = backlog_->last_due.exchange(due) < due;
  backlog_->last_settled = settled;
  results->ledger.announce(backlog_, has_more_due);
  if (through < last_note_)
    plan(Instant::past());
  else if (settled < through)
    plan(shard_.clock().now() + kAnnounceAgainNs);

  const uint64_t most = shard_.host()->max_assumed_notes();
  if (!results->ledger.assumes_interest || results->ledger.is_loading ||
      settled < notes.value().first_seq + most || settled < backlog_->next_trim ||
      backlog_->is_trim_queued.exchange(true))
    return;
  backlog_->next_trim = settled + most / 8;
  const int64_t now_ns = stream_.setup().config.allow_msg_ttl ? shard_.clock().system_ns() : 0;
  shard_.reader().read(shard_.home(), [backlog = backlog_, most, now_ns] {
    backlog->trim(most, now_ns);
    return [] {};
  });
}

}  // namespace pipit::js
