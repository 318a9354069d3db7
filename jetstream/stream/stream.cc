#include "jetstream/stream/stream.h"

#include <algorithm>
#include <utility>

#include "jetstream/config/memory_sizes.h"
#include "jetstream/consumer/later.h"
#include "jetstream/runtime/publish_results.h"
#include "jetstream/setup/pattern_set.h"
#include "jetstream/store/memory/memory_store.h"
#include "jetstream/store/refusals.h"
#include "jetstream/stream/backfill.h"
#include "jetstream/stream/letter_post.h"
#include "jetstream/stream/shard.h"
#include "jetstream/stream/storage_limits.h"
#include "protocol/headers.h"
#include "protocol/jetstream/dead_letter.h"
#include "protocol/jetstream/outbox_batch.h"
#include "protocol/mqtt/queue_name.h"
#include "protocol/subject.h"

namespace pipit::js {
namespace {

constexpr int64_t kForgetIdsEveryNs = 2'000'000'000;  // at most
constexpr int64_t kSaveStepsAgainNs = 1'000'000'000;

}  // namespace

Stream::Stream(Shard& shard, SetupRef setup)
    : shard_(shard),
      setup_(std::move(setup)),
      memory_(setup_->owner, MemoryKind::store_indexes, 0),
      answers_(shard, *this, setup_->name()),
      ingest_(shard.clock(), shard.zones(), setup_->owner),
      age_(shard.clock()),
      schedules_(shard.zones()),
      batches_(shard.batch_room(), shard.batches().atomic, setup_->owner, shard.peer_time()),
      fast_(shard.batches().fast, shard.peer_time()),
      direct_(shard, *this),
      consumers_(shard, *this) {
  memory_.set(kMemoryOfStream + (setup_->memory_store == nullptr ? 0 : kMemoryOfMemoryStream));
}

// If the server ends or the account loses JetStream, close() is not called.
Stream::~Stream() {
  batches_.clear();
  fast_.clear();
}

bool Stream::open(const RestoredConsumers* restored) {
  (void)age_.load(*setup_);
  age_.note_foreign(*setup_);
  if (!subscriptions_.follow(shard_.host(), *setup_, *this)) {
    close();
    return false;
  }
  direct_.follow(setup_);
  rollup_notes_.open(*setup_);
  copy_notes_.open(restored != nullptr);
  if (restored != nullptr)
    consumers_.open(*restored);
  else
    consumers_.open();
  plan();
  return true;
}

void Stream::set_near_origin(bool is_near) {
  near_origin_ = is_near;
  answer_for_origin();
}

void Stream::answer_for_origin() {
  const StreamConfig& config = setup_->config;
  // A local origin is reachable whenever its mirror is, so the mirror could only add stale answers.
  const bool answers =
      near_origin_ && config.mirror && config.mirror_direct && config.mirror->external;
  direct_.answer_for(answers ? std::string_view(config.mirror->name) : std::string_view());
}

void Stream::update(SetupRef setup) {
  const bool changes_retention = setup->config.retention != setup_->config.retention;
  age_.note_foreign(*setup_);
  setup_ = std::move(setup);
  if (!setup_->config.allow_atomic) batches_.clear();
  if (!setup_->config.allow_batched) fast_.close_except_outboxes();
  subscriptions_.follow(shard_.host(), *setup_, *this);
  direct_.follow(setup_);
  answer_for_origin();
  if (changes_retention) consumers_.stream_changed();
  expect_removals();  // limits may be lower now
  plan();
}

void Stream::plan() {
  look_again(Instant::past());
  shard_.tend_at(*this, Instant::past());
}

void Stream::clock_was_set() {
  (void)age_.date_ns(*setup_);
  consumers_.clock_was_set();
  plan();
}

Instant Stream::instant_of(int64_t date_ns) const {
  return shard_.clock().offset().instant_of(date_ns);
}

void Stream::stop_listening() {
  subscriptions_.clear(shard_.host());
  direct_.follow(nullptr);
}

void Stream::close() {
  end_deferred();
  copy_notes_.close();
  answers_.log_dropped();
  batches_.clear();
  fast_.clear();
  consumers_.close();
  stop_listening();
}

bool Stream::receive(const HostMessage& message) {
  if (shard_.host() == nullptr) return false;
  if (message.is_late && !setup_->config.no_ack) [[unlikely]]
    return true;
  // Another account chooses the stored subject of its deliveries, but may write only where the import leads.
  if (!message.to.empty()) [[unlikely]] {
    HostMessage imported = message;
    imported.subject = std::exchange(imported.to, {});
    return receive(imported);
  }
  if (message.is_republished) [[unlikely]] {
    const std::string headers = accepted_headers(setup_->config, message.headers);
    HostMessage accepted = message;
    accepted.headers = headers;
    accepted.is_republished = false;
    accepted.republished_expires_ns = expiry_of_republished(message.headers);
    return receive(accepted);
  }
  if (!deferred_.empty()) [[unlikely]]
    defer(message, [this](const HostMessage& kept) { take(kept, store::Patience::now); });
  else
    take(message, store::Patience::now);
  return true;
}

void Stream::take(const HostMessage& message, store::Patience patience) {
  if (closed_) return;
  if (patience == store::Patience::now && (!message.headers.empty() || setup_->republish) &&
      must_look_up(message))
    return take_later(message);
  if (setup_->receives_letters) [[unlikely]]
    if (const auto headers = without_letter_headers(message.headers)) {
      HostMessage plain = message;
      plain.headers = *headers;
      return take(plain, patience);
    }
  Publish publish;
  publish.subject = message.subject;
  publish.reply = setup_->config.no_ack ? std::string_view() : message.reply;
  publish.headers = message.headers;
  if (!message.headers.empty() && strip_status(message.headers, publish.own_headers))
    publish.headers = publish.own_headers;
  publish.payload = message.payload;
  publish.by_link = message.by_link;
  publish.report = message.report;
  publish.ignored_bytes = message.ignored_bytes;
  publish.republished_expires_ns = message.republished_expires_ns;
  publish.ts_ns = age_.date_ns(*setup_);
  if (setup_->store->is_behind()) shard_.host()->hold_back();
  const Settings& settings = shard_.settings();
  const bool many = pending_ >= static_cast<uint64_t>(settings.max_buffered_msgs) ||
                    pending_bytes_ >= static_cast<uint64_t>(settings.max_buffered_bytes);
  // Who expects no answer would not learn that it has to come again.
  if (many && !publish.reply.empty()) {
    answers_.refuse_too_many(publish.reply);
    return;
  }
  if (setup_->schedules != 0)
    if (const auto fault = check_schedule_permit(publish.headers, settings.server_id))
      return answers_.refuse(publish.reply, *fault);
  if (is_fast_reply(message.reply)) return take_fast(publish, message.reply, message.reply);
  publish.offers_batches = message.by_link && is_batch_query(message.reply);
  if (!message.headers.empty()) {
    const std::string given = imported_fast_reply(message.reply, message.headers);
    if (message.by_link && is_outbox_batch(given, kListedOutboxBatch))
      publish.reply = {};
    else if (is_fast_reply(given) &&
             !(message.by_link && is_outbox_batch(given, kDirectOutboxBatch)))
      return take_fast(publish, message.reply, given);
    else if (is_batch_query(given))
      publish.offers_batches = message.by_link;
  }
  const bool batches = setup_->config.allow_atomic && !publish.headers.empty();
  if (batches && take_batch(publish)) return;
  if (!stops_) publish.patience = patience;
  // What a schedule does next depends on the result of its rollup.
  publish.may_roll_up_later = !stops_ && setup_->schedules == 0;
  append(publish);
  if (publish.is_cold) [[unlikely]]
    take_later(message);
}

Verdict Stream::check(Publish& publish, uint64_t failures) {
  Verdict verdict = ingest_.check(*setup_, publish, failures);
  if (verdict.kind != Verdict::Kind::duplicate) return verdict;
  if (publish.report != nullptr) publish.report->mark_duplicate();
  if (setup_->schedules == 0 || setup_->ack_when == AckWhen::at_once ||
      publish.asks[PublishHeader::schedule].empty())
    return verdict;
  const auto entry = schedules_.complete(*setup_, verdict.seq, shard_.clock().system_ns());
  if (entry) {
    verdict.ticket = std::max(verdict.ticket, entry.value());
    shard_.tend_at(*this, schedules_wanted());
  } else {
    verdict = {Verdict::Kind::refused, 0, store_error(entry.error())};
  }
  return verdict;
}

Schedules::Sent Stream::append(Publish& publish) {
  const uint64_t failures = shard_.progress().failures();
  Verdict verdict = check(publish, failures);
  if (verdict.kind == Verdict::Kind::refused) {
    // The messages of an outbox reach the hub in no other way.
    if (publish.reply.empty() && (is_outbox() || (verdict.is_undecided && !publish.by_stream)))
      answers_.count_dropped(verdict.error);
    answers_.refuse(publish.reply, verdict.error);
    if (publish.by_stream) setup_->refused->note_own(verdict.error.description);
    return verdict.is_undecided ? Schedules::Sent::later : Schedules::Sent::refused;
  }
  if (verdict.kind == Verdict::Kind::duplicate) {
    publish.extra = PubAckWriter::kDuplicate;
    if (publish.offers_batches) publish.extra += batch_offer_for(publish.reply);
    wait(publish, {verdict.seq, verdict.ticket, verdict.ticket}, {});
    return Schedules::Sent::refused;
  }
  // Skipping a sequence would cost an fsync.
  if (verdict.kind == Verdict::Kind::skip && publish.reply.ends_with(mqtt::kOnlyIfWanted) &&
      setup_->name() == mqtt::kQueueStream) {
    if (!consumers_.wants(publish.subject)) {
      answers_.send(publish.reply, answers_.acks().success(0, {}));
      return Schedules::Sent::stored;
    }
    verdict.kind = Verdict::Kind::store;
  }
  if (const auto full = find_full(publish)) {
    const ApiError error = api_error(*full);
    if (publish.reply.empty() && !publish.by_stream) answers_.count_dropped(error);
    answers_.refuse(publish.reply, error);
    return Schedules::Sent::later;
  }
  StoredPlace place;
  const auto appended = put(publish, verdict, failures, place);
  if (!appended) {
    publish.is_cold =
        publish.patience == store::Patience::now && appended.error().code == StoreErrc::would_block;
    if (publish.is_cold) return Schedules::Sent::later;
    if (publish.reply.empty() && !publish.by_stream)
      answers_.count_dropped(store_error(appended.error()));
    answers_.refuse_append(publish.reply, appended.error());
    // An immediate retry would fail again.
    const bool is_final =
        appended.failed_with(StoreErrc::bad_subject) ||
        (appended.error().is_limit() && !appended.failed_with(StoreErrc::no_memory));
    if (publish.by_stream) setup_->refused->note_own(store_error(appended.error()).description);
    return is_final ? Schedules::Sent::refused : Schedules::Sent::later;
  }
  if (publish.offers_batches) publish.extra += batch_offer_for(publish.reply);
  if (publish.rolls_up_later) [[unlikely]]
    begin_rollup(publish, appended.value(), place);
  else
    wait_and_republish(publish, appended.value(), place);
  return Schedules::Sent::stored;
}

StoreResult<store::Receipt> Stream::put(Publish& publish, const Verdict& verdict, uint64_t failures,
                                        StoredPlace& place) {
  place = {0, publish.last_on_subject, publish.ts_ns};
  const bool kept = is_kept(verdict, publish.subject);
  const bool is_noted = CopyNotes::may_be_needed(*setup_, publish, publish.by_stream) && kept;
  if (is_noted) [[unlikely]] {
    const store::NewMessage trial = new_message(publish);
    PIPIT_TRY(check_discard_new(*setup_, {&trial, 1}));
  }
  publish.has_note = RollupNotes::is_needed(*setup_, publish, true);
  if (publish.has_note) [[unlikely]]
    PIPIT_TRY(note_rollups(1));
  if (is_noted) [[unlikely]]
    PIPIT_TRY(copy_notes_.write(publish, {}));
  const store::NewMessage message = kept ? new_message(publish) : new_gap(publish);
  auto appended = kept ? setup_->store->append(setup_->id, message) : skip({&message, 1});
  if (!appended) [[unlikely]] {
    copy_notes_.retract(publish);
    return appended;
  }
  store::Receipt& receipt = appended.value();
  ingest_.stored(publish, failures);
  ingest_.counted(publish, receipt.seq);
  if (kept)
    place.seq = receipt.seq;
  else
    ingest_.skipped(*setup_, publish, receipt.seq);
  publish.rolls_up_later = !follow_up(publish, receipt);
  return appended;
}

std::optional<JsErr> Stream::find_full(const Publish& publish) const {
  if (publish.beyond_limits) return {};
  const store::NewMessage message = new_message(publish);
  return find_limit_reached(*setup_, {&message, 1}, publish.ignored_bytes);
}

StoreResult<void> Stream::note_rollups(uint64_t count, uint64_t first_seq) {
  const auto state = setup_->store->state(setup_->id, store::Patience::now);
  if (!state) return state.error();
  if (first_seq == 0) first_seq = state.value().last_seq + 1;
  PIPIT_TRY(rollup_notes_.write(*setup_, {first_seq, first_seq + count - 1}));
  shard_.tend_at(*this, rollup_notes_.next_at());
  return {};
}

void Stream::count_deletion(Publish& publish, const StoreResult<store::Receipt>& deleted,
                            store::Receipt& receipt) {
  // If it has removed no message, its ticket may belong to another stream, which is synced much later.
  if (deleted && deleted.value().seq > 0)
    receipt.through = std::max(receipt.through, deleted.value().ticket);
  // Otherwise the store has taken the message back, which its own ticket reports.
  const bool is_stored = deleted || !deleted.error().is_absent();
  if (!publish.has_note || !is_stored || rollup_notes_.count(deleted)) return;
  // A deletion of the stream that follows this publish removes the older messages, too. If it fails, the note does.
  const auto state = setup_->store->state(setup_->id, store::Patience::now);
  if (!state.failed_with(StoreErrc::being_deleted) && !state.failed_with(StoreErrc::no_stream))
    publish.unfinished = store_error(deleted.error());
  shard_.tend_at(*this, rollup_notes_.next_at());
}

bool Stream::roll_up(Publish& publish, store::Receipt& receipt) {
  store::SubjectFilter filter;
  // A subject with wildcards is stored as it is, and replaces all that it matches.
  if (publish.rollup == Publish::Rollup::subject) filter = filter_of(publish.subject);
  if (filter.literal.empty() || is_purge_marker(publish.headers))
    setup_->withdrawals->add({0, receipt.seq - 1},
                             publish.rollup == Publish::Rollup::subject ? publish.subject : "");
  // Whether a marker exceeds a limit depends on the result.
  const bool in_pieces =
      publish.may_roll_up_later && !(publish.beyond_limits && publish.payload.empty());
  uint64_t from = 0;
  const auto purged = in_pieces ? setup_->store->roll_up_more(setup_->id, filter, receipt.seq, from,
                                                              store::Patience::now)
                                : setup_->store->roll_up(setup_->id, filter, receipt.seq);
  if (!purged && in_pieces && purged.error().code == StoreErrc::would_block) return false;
  count_deletion(publish, purged, receipt);
  if (filter.matches) setup_->note_removal(publish.subject);
  return !in_pieces || !purged || from >= receipt.seq;
}

// What comes of a message that was appended.
bool Stream::follow_up(Publish& publish, store::Receipt& receipt) {
  if (publish.copy_note.number != 0) [[unlikely]]
    copy_notes_.confirm(publish, receipt.seq);
  if (publish.report != nullptr) [[unlikely]]
    publish.report->accept({setup_->name(), setup_->created_ns, receipt.seq, publish.ts_ns,
                            publish.copies_expire_ns(),
                            setup_->memory_store == nullptr ? receipt.ticket : 0});
  const bool is_rolled_up = publish.rollup == Publish::Rollup::none || roll_up(publish, receipt);
  // A dead letter is no marker, whatever headers its job had.
  if (publish.beyond_limits && !(setup_->receives_letters && letter::read(publish.headers)))
      [[unlikely]] {
    excess_markers_.stored(*setup_, publish, receipt.seq, shard_.clock().now(),
                           shard_.progress().failures());
    shard_.tend_at(*this, excess_markers_.next_at());
  }
  if (setup_->schedules != 0 || !publish.schedule.purges.empty()) mind_schedules(publish, receipt);
  last_ticket_ = receipt.through;
  if (setup_->config.max_age_ns > 0 || publish.expires_ns != 0) {
    expiry_.appended(*setup_, publish.ts_ns, publish.expires_ns);
    shard_.tend_at(*this, instant_of(expiry_.next_ns()));
  }
  if (!publish.id.empty() && setup_->memory_store != nullptr && !forget_ids_at_) {
    forget_ids_at_ = shard_.clock().now() + kForgetIdsEveryNs;
    shard_.tend_at(*this, forget_ids_at_);
  }
  if (std::atomic<bool>& resting = *setup_->has_resting_followers;
      resting.load(std::memory_order_relaxed)) [[unlikely]] {
    resting = false;
    shard_.rouse_followers(setup_->name());
  }
  if (setup_->ack_when == AckWhen::at_once)
    shard_.changed();
  else
    shard_.write_out(*setup_->store);
  if (consumers_.want_new() || has_waiters_)
    expect_messages(receipt.ticket);
  else if (consumers_.remember_messages())
    expect_messages(receipt.through);
  return is_rolled_up;
}

bool Stream::is_kept(const Verdict& verdict, std::string_view subject) const {
  return verdict.kind == Verdict::Kind::store ||
         (verdict.kind == Verdict::Kind::skip && consumers_.wants(subject));
}

// Uses up the sequences of messages that are not kept. Without ids, one record covers them all.
StoreResult<store::Receipt> Stream::skip(std::span<const store::NewMessage> gaps) {
  if (setup_->memory_store == nullptr &&
      std::ranges::any_of(gaps, [](const store::NewMessage& each) { return !each.id.empty(); }))
    return setup_->store->append_all(setup_->id, gaps);
  const auto state = setup_->store->state(setup_->id, store::Patience::now);
  if (!state) return state.error();
  return setup_->store->skip(setup_->id, state.value().last_seq + gaps.size(), gaps.front().ts_ns);
}

void Stream::mind_schedules(Publish& publish, store::Receipt& receipt) {
  const ScheduleRequest& request = publish.schedule;
  if (request.due) {
    if (publish.timer)
      schedules_.expect(*publish.timer);
    else
      schedules_.stored(*setup_, publish.subject, receipt.seq, request.due->at_ns);
    shard_.tend_at(*this, schedules_wanted());
  } else if (const uint64_t schedule = schedules_.replaced(*setup_, publish.subject)) {
    ended(schedule);
  }
  if (request.purges.empty()) return;
  count_deletion(publish, setup_->store->roll_up(setup_->id, {request.purges, {}}, receipt.seq),
                 receipt);
  setup_->note_removal(request.purges);
}

bool Stream::may_run(const proto::Permit& permit, std::string_view source) {
  return shard_.settings().may_run_schedule(permit, source);
}

int64_t Stream::charge(const proto::Permit& permit, size_t bytes) {
  return shard_.settings().charge_repeat(permit, bytes);
}

Schedules::Sent Stream::send(std::string_view subject, std::string_view headers,
                             std::string_view payload) {
  Publish publish;
  publish.by_stream = true;
  publish.subject = subject;
  publish.headers = headers;
  publish.payload = payload;
  publish.ts_ns = age_.date_ns(*setup_);
  return append(publish);
}

void Stream::look_again(Instant at) {
  JsClock& clock = shard_.clock();
  const Instant now = clock.now();
  expiry_.look_again(clock.offset().date_of(at));
  if (const store::StreamId entries = Backfill::find(*setup_); entries != 0) {
    if (backfill_ == nullptr) backfill_ = std::make_unique<Backfill>(shard_);
    backfill_->look_again(*setup_, entries);
  } else {
    backfill_.reset();
  }
  if (setup_->schedules != 0)
    schedules_.look_again(*setup_, clock.system_ns() + std::max<int64_t>(at - now, 0));
}

void Stream::store_failed(Instant at) {
  look_again(at);
  consumers_.look_again();
  rollup_notes_.look_again(*setup_);
  copy_notes_.look_again(at);
  shard_.tend_at(*this, at);
}

void Stream::rolled_up() {
  expect_removals();
  shard_.tend_at(*this, Instant::past());
}

void Stream::deliver() {
  if (rolls_up()) return;
  if (consumers_.run()) shard_.deliver_soon(*this);
  shard_.tend_at(*this, consumers_.next_at());
}

void Stream::expect_messages() {
  if (const store::Ticket ticket = under_way(); ticket != 0) expect_messages(ticket);
}

store::Ticket Stream::under_way() {
  if (last_ticket_ <= readable_ticket_) return 0;
  const auto state = setup_->store->state(setup_->id, store::Patience::now);
  const auto committed = setup_->store->committed(setup_->id);
  if (!state || !committed) return 0;
  if (state.value().last_seq > committed.value().last_seq) return state.value().ticket;
  readable_ticket_ = std::max(last_ticket_, state.value().ticket);
  return 0;
}

void Stream::read_behind(store::Ticket ticket) {
  PendingAck read;
  read.ticket = read.through = ticket;
  read.kind = PendingAck::Kind::read;
  wait(read, {});
}

// Asked once for all that come until then.
void Stream::expect_messages(store::Ticket ticket) {
  if (std::exchange(expects_, true)) return;
  PendingAck arrival;
  arrival.ticket = arrival.through = ticket;
  arrival.kind = PendingAck::Kind::arrival;
  wait(arrival, {});
}

// Limits may have taken messages that consumers have delivered.
void Stream::expect_removals() {
  if (!consumers_.remember_messages()) return;
  if (const auto state = setup_->store->state(setup_->id, store::Patience::now))
    expect_messages(state.value().ticket);
}

void Stream::have_arrived(store::Ticket ticket) {
  expects_ = false;
  readable_ticket_ = std::max(readable_ticket_, ticket);
  consumers_.arrived();
  if (std::exchange(has_waiters_, false)) shard_.waiters().wake(setup_->name());
  if (!consumers_.remember_messages()) return;
  const auto state = setup_->store->state(setup_->id, store::Patience::now);
  if (!state) return;
  consumers_.have_gone();
  if (state.value().ticket > ticket) expect_messages(state.value().ticket);
}

void Stream::answer_when_safe(store::Ticket ticket, std::string_view reply) {
  if (ticket == 0) return answers_.send(reply, {});
  PendingAck ack;
  ack.ticket = ack.through = ticket;
  ack.first = shard_.notes_from();
  ack.kind = PendingAck::Kind::consumer;
  AckTexts texts;
  texts.reply = reply;
  wait(ack, texts);
}

Expiry::Append Stream::marker_appender() {
  return [this](std::string_view subject, std::string_view headers) {
    return send(subject, headers, {}) == Schedules::Sent::stored;
  };
}

void Stream::expire(int64_t date_ns, store::Patience patience) {
  constexpr int64_t kLookAgainNs = 100'000'000;
  if (rolls_up() || rollup_notes_.has_unfinished() || !age_.load(*setup_))
    return expiry_.look_again(date_ns + kLookAgainNs);
  // The clock may have been set back since, and the shifts with it.
  date_ns = std::min(date_ns, age_.date_ns(*setup_));
  const MessageAge::Shifts shifts = age_.shifts(*setup_);
  if (patience == store::Patience::now && must_look_up_due(date_ns, shifts)) return;
  expiry_.run(*setup_, date_ns, marker_appender(), shifts);
  expect_removals();
}

Instant Stream::tend(Instant now) {
  do_deferred();
  const int64_t date_ns = shard_.clock().offset().date_of(now);
  const auto is_due = [now](Instant at) { return at && at <= now; };
  if (is_due(consumers_.next_at())) shard_.deliver_soon(*this);
  if (!rolls_up()) rollup_notes_.tend(setup_, now);
  copy_notes_.tend(now);
  if (is_due(instant_of(expiry_.next_ns()))) expire(date_ns, store::Patience::now);
  if (backfill_ != nullptr && backfill_->run(setup_, date_ns, schedules_, marker_appender())) {
    expect_removals();
    if (backfill_->is_finished()) backfill_.reset();
  }
  if (is_due(excess_markers_.next_at())) {
    excess_markers_.remove_due(*setup_, now, shard_.progress().failures());
    expect_removals();
  }
  for (const auto& gone : batches_.run_out(now.ns())) abandoned(gone.id, gone.reason);
  fast_.run_out(now.ns());
  if (is_due(answers_.log_dropped_at())) answers_.log_dropped();
  if (is_due(forget_ids_at_)) {
    const Instant wanted = instant_of(setup_->memory_store->forget_ids(setup_->id));
    forget_ids_at_ = wanted ? std::max(wanted, now + kForgetIdsEveryNs) : Instant();
  }
  Instant next;
  for (const Instant at :
       {instant_of(expiry_.next_ns()), answers_.log_dropped_at(), Instant(batches_.next_ns()),
        Instant(fast_.next_ns()), excess_markers_.next_at(), forget_ids_at_, copy_notes_.next_at()})
    next = earlier(next, at);
  if (!rolls_up()) next = earlier(next, rollup_notes_.next_at());
  if (consumers_.next_at() > now) next = earlier(next, consumers_.next_at());
  if (backfill_ != nullptr) next = earlier(next, instant_of(backfill_->next_ns()));
  if (!age_.save(*setup_)) next = earlier(next, now + kSaveStepsAgainNs);
  if (setup_->schedules == 0 || rollup_notes_.has_unfinished() ||
      (backfill_ != nullptr && backfill_->holds_schedules()))
    return next;
  const int64_t system_ns = shard_.clock().system_ns();
  if (schedules_.next_ns() != 0 && schedules_.next_ns() <= system_ns &&
      schedules_.run(*setup_, system_ns, *this))
    shard_.when_settled(setup_->ack_when, last_ticket_,
                        [&shard = shard_, setup = setup_](CommitOutcome outcome) {
                          Stream* const same = shard.find_same(*setup);
                          if (same == nullptr || outcome != CommitOutcome::committed) return;
                          same->schedules_.resume();
                          shard.tend_at(*same, Instant::past());
                        });
  return earlier(next, schedules_wanted());
}

// Schedules go by the system's clock, of which JetStream's may be ahead.
Instant Stream::schedules_wanted() {
  if (schedules_.next_ns() == 0) return {};
  const int64_t left_ns = schedules_.next_ns() - shard_.clock().system_ns();
  return later(shard_.clock().now(), std::max<int64_t>(left_ns, 0));
}

void Stream::wait_and_republish(const Publish& publish, const store::Receipt& receipt,
                                const StoredPlace& place) {
  if (!setup_->republish) return wait(publish, receipt, {});
  Republisher::Copy again;
  republisher_.make_copy(*setup_, publish, place, again);
  wait(publish, receipt, again.texts);
}

// Answers, and publishes again, when `receipt` is safe.
void Stream::wait(const Publish& publish, const store::Receipt& receipt, AckTexts texts) {
  if (publish.unfinished) [[unlikely]]
    answers_.refuse(publish.reply, *publish.unfinished);
  else
    texts.reply = publish.reply;
  texts.extra = publish.extra;
  if (texts.reply.empty() && texts.subject.empty()) return;
  wait(pending_ack(publish, receipt), texts);
}

PendingAck Stream::pending_ack(const Publish& publish, const store::Receipt& receipt) const {
  PendingAck ack;
  ack.seq = receipt.seq;
  ack.ticket = receipt.ticket;
  ack.through = receipt.through;
  ack.bytes = publish.headers.size() + publish.payload.size() + publish.subject.size();
  return ack;
}

void Stream::wait(PendingAck ack, const AckTexts& texts) {
  ack.stream = this;
  pending_bytes_ += ack.bytes;
  ++pending_;
  if (setup_->ack_when == AckWhen::at_once) return stored(ack, texts);
  shard_.wait(setup_->ack_when, ack, texts);
}

void Stream::stored(const PendingAck& ack, const AckTexts& texts) {
  --pending_;
  pending_bytes_ -= ack.bytes;
  if (ack.kind == PendingAck::Kind::arrival) return have_arrived(ack.ticket);
  if (ack.kind == PendingAck::Kind::read) return direct_.committed(ack.ticket);
  if (ack.kind == PendingAck::Kind::rollup) return continue_rollup(nullptr);
  if (ack.kind == PendingAck::Kind::consumer) return answers_.send(texts.reply, {});
  if (!texts.subject.empty() && shard_.host() != nullptr)
    shard_.host()->publish({.subject = texts.subject,
                            .headers = texts.headers,
                            .payload = texts.payload,
                            .is_republished = true});
  if (ack.kind != PendingAck::Kind::publish) return stored_fast(ack, texts);
  answers_.send(texts.reply, answers_.acks().success(ack.seq, texts.extra));
}

void Stream::failed(const PendingAck& ack, const AckTexts& texts, const StoreError& error) {
  --pending_;
  pending_bytes_ -= ack.bytes;
  if (ack.kind == PendingAck::Kind::arrival) return have_arrived(ack.ticket);
  if (ack.kind == PendingAck::Kind::read) return direct_.committed(ack.ticket);
  if (ack.kind == PendingAck::Kind::rollup) return continue_rollup(&error);
  if (ack.kind == PendingAck::Kind::consumer) return;  // it is sent again
  if (ack.kind != PendingAck::Kind::publish) return failed_fast(ack, texts, error);
  answers_.refuse(texts.reply, store_error(error));
}

}  // namespace pipit::js
