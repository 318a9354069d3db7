#include "jetstream/stream/copy_notes.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <string>
#include <utility>

#include "jetstream/runtime/publish_results.h"
#include "jetstream/store/varint.h"
#include "jetstream/stream/direct_reader.h"
#include "jetstream/stream/shard.h"
#include "jetstream/stream/stream.h"
#include "protocol/jetstream/dead_letter.h"
#include "protocol/mqtt/queue_name.h"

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
  Backlog(const StreamSetup& setup, PublishResults& account, uint64_t last_inherited)
      : results(account.weak_from_this()),
        store_(*setup.store),
        internal_(*setup.internal),
        id_(setup.id),
        name_(setup.name()),
        created_ns_(setup.created_ns),
        last_inherited_(last_inherited) {}

  // 0 if there is no such stream. A failed write can undo its creation.
  store::StreamId notes() const { return internal_.find(id_, kCopiesKind); }

  Result<void> read(uint64_t& after, uint64_t through, OwedBatch& batch) override {
    const store::StreamId stream = notes();
    while (after < through && !batch.is_full()) {
      const auto note = store_.next(stream, {}, after + 1);
      if (note.has_failed()) return note.error();
      if (note.is_damaged()) continue;
      const bool is_wanted = note.is_found() && note.value().seq <= through;
      if (is_wanted) PIPIT_TRY(read_message(note.value(), batch));
      after = is_wanted ? note.value().seq : through;
    }
    return {};
  }

  Result<void> remove(uint64_t through) override {
    const auto removed = store_.remove(notes(), {1, through}, false);
    if (!removed && removed.error().code != Errc::invalid_argument) return removed.error();
    return {};
  }

  // [may wait for the disk] Keeps only the newest assumed notes. The other kinds have known subscribers.
  void trim(uint64_t kept) {
    is_trim_queued = false;
    const auto subject = static_cast<char>(CopyReason::assumed);
    // Later notes do not count, because they may yet be retracted.
    (void)store_.purge(notes(), {{&subject, 1}, {}}, last_settled + 1, kept);
  }

  const std::weak_ptr<PublishResults> results;
  std::atomic<bool> is_trim_queued{false};
  uint64_t next_trim = 0;  // the number of a note; each trim() scans all notes

 private:
  Result<void> read_message(const store::StoredMessage& note, OwedBatch& batch) {
    OwedMessage owed;
    owed.reason = static_cast<CopyReason>(note.subject[0]);
    const bool is_inherited = note.seq <= last_inherited_;
    if (is_inherited ? note.ts_ns < batch.stale_before_ns : owed.reason == CopyReason::routed) {
      batch.count(0);
      return {};
    }
    VarintReader reader(note.payload);
    const uint64_t flags = reader.number(), seq = reader.number();
    const int64_t ts_ns = distance_ns(note.ts_ns, reader.signed_number());
    owed.noted_ns = distance_ns(note.ts_ns, reader.signed_number());
    owed.original = {name_, created_ns_, seq, ts_ns, reader.signed_number()};
    owed.subject = reader.text();
    auto found = store_.read(id_, seq);
    if (found.has_failed()) return found.error();
    // If the append has failed, another message may have the sequence.
    if (!reader.ok() || !found.is_found() || found.value().ts_ns != ts_ns) {
      batch.count(0);
      return {};
    }
    store::StoredMessage& message = found.value();
    batch.count(message.headers.size() + message.payload.size());
    if (owed.subject.empty()) owed.subject = std::move(message.subject);
    owed.headers = std::move(message.headers);
    if ((flags & kEmptyPayload) == 0) owed.payload = std::move(message.payload);
    owed.keeps_qos = (flags & kKeepsQos) != 0;
    owed.skips_groups = (flags & kSkipsGroups) != 0;
    owed.may_be_queued = is_inherited || owed.reason == CopyReason::assumed;
    batch.messages.push_back(std::move(owed));
    return {};
  }

  store::Store& store_;
  InternalStreams& internal_;
  const store::StreamId id_;
  const std::string name_;
  const int64_t created_ns_;
  const uint64_t last_inherited_;  // the notes up to this one are from earlier runs
};

CopyNotes::~CopyNotes() { end_backlog(); }

void CopyNotes::make_backlog(uint64_t last_inherited) {
  backlog_ = std::make_shared<Backlog>(stream_.setup(), *results_for(shard_, stream_.setup()),
                                       last_inherited);
  last_note_ = last_due_ = last_inherited;
}

void CopyNotes::end_backlog() {
  if (backlog_ == nullptr) return;
  backlog_->is_closed = true;
  if (const auto results = backlog_->results.lock()) results->ledger.withdraw(backlog_);
  backlog_.reset();
  next_at_ = {};
}

void CopyNotes::open() {
  const StreamSetup& setup = stream_.setup();
  PublishResults* const results = results_for(shard_, setup);
  if (results == nullptr) return;
  if (setup.name() == mqtt::kSessionStream)
    results->ledger.assumes_interest = has_session_records(setup);
  const store::StreamId notes = setup.internal->find(setup.id, kCopiesKind);
  if (notes == 0) return;
  const auto state = setup.store->state_now(notes);
  if (!state || state.value().messages == 0) return;
  make_backlog(state.value().last_seq);
  if (results->may_have_interest() || !backlog_->remove(last_note_)) announce(last_note_);
}

void CopyNotes::close() {
  end_backlog();
  PublishResults* const results = results_for(shard_, stream_.setup());
  if (results != nullptr && stream_.setup().name() == mqtt::kSessionStream)
    results->ledger.assumes_interest = false;
}

Result<void> CopyNotes::write(Publish& publish, Place place) {
  const StreamSetup& setup = stream_.setup();
  const PublishResults* const results = results_for(shard_, setup);
  const CopyReason reason = results == nullptr ? CopyReason::none : reason_for(publish, *results);
  if (reason == CopyReason::none) return {};
  if (place.seq == 0) {
    const auto state = setup.store->state_now(setup.id);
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
  put_signed(text, publish.expires_ns);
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
  last_note_ = publish.copy_note = note.value().seq;
  if (reason != CopyReason::routed) last_due_ = last_note_;
  plan(Instant::past());
  return {};
}

void CopyNotes::retract(const Publish& publish) {
  if (publish.copy_note == 0) return;
  has_retracted_ = true;
  (void)stream_.setup().store->remove(backlog_->notes(), {publish.copy_note, publish.copy_note},
                                      false);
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
  const auto notes = setup.store->state_now(backlog_->notes());
  const auto messages = setup.store->state_now(setup.id);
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
  if (!results->ledger.assumes_interest || settled < notes.value().first_seq + most ||
      settled < backlog_->next_trim || backlog_->is_trim_queued.exchange(true))
    return;
  backlog_->next_trim = settled + most / 8;
  shard_.reader().read(shard_.home(), [backlog = backlog_, most] {
    backlog->trim(most);
    return [] {};
  });
}

}  // namespace pipit::js
