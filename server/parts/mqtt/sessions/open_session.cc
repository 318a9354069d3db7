#include "server/parts/mqtt/sessions/open_session.h"

#include <algorithm>
#include <span>
#include <utility>

#include "protocol/short_hash.h"
#include "server/broker/reactor.h"
#include "server/parts/mqtt/orphaned_shares.h"
#include "server/parts/mqtt/own_copy.h"
#include "server/parts/mqtt/service.h"
#include "server/parts/mqtt/sessions/filters.h"
#include "server/parts/mqtt/sessions/session_permissions.h"
#include "server/parts/mqtt/sessions/session_record.h"

namespace pipit::mqtt {
namespace {

// The consumer needs no message up to this sequence.
uint64_t done_seq_of(const QueueState& queue) {
  return queue.unacknowledged.empty() ? queue.delivered_seq
                                      : queue.unacknowledged.front().stream_seq - 1;
}

// Notes the places of nats-server's consumers, and forgets them once the session's own queue, at `done_seq`, has passed them.
void update_places(Session& session, const QueueStats& look, uint64_t done_seq) {
  if (session.unfinished == nullptr) return;
  std::erase_if(session.unfinished->moved,
                [done_seq](const MovedRange& range) { return range.last_seq <= done_seq; });
  std::vector<InheritedPlace>& places = session.unfinished->places;
  if (places.empty())
    for (const QueueState& theirs : look.queues) {
      if (theirs.name == session.consumer || theirs.patterns.size() != 1) continue;
      places.push_back({theirs.patterns.front(), theirs.delivered_seq});
      for (const QueueState::Sent& sent : theirs.unacknowledged)
        places.back().unacknowledged.push_back(static_cast<int64_t>(sent.stream_seq));
    }
  const auto is_ahead = [&](const InheritedPlace& place) { return place.delivered_seq > done_seq; };
  if (std::ranges::none_of(places, is_ahead)) places.clear();
}

// A subscription that has come since the save began has no start sequence yet. If it had a seat already, it would take messages
// of its group, and later ignore them.
QueueFilters begun_filters_of(const Session& session) {
  QueueFilters wishes;
  for (const SessionSubscription& sub : session.subscriptions)
    if (sub.after_seq != SessionSubscription::kNotBegun) add_wishes(session, sub, wishes);
  return wishes;
}

}  // namespace

JsApiClient& OpenSession::api() { return realm_.api(reactor_); }

void OpenSession::save(std::function<void(const Saved&)> done) {
  steps_.push_back({false, std::move(done)});
  if (steps_.size() == 1) run_next();
}

void OpenSession::save(const FilterChanges& changes, std::function<void(const Saved&)> done) {
  steps_.push_back({false, std::move(done), change_of(changes)});
  if (steps_.size() == 1) run_next();
}

std::unique_ptr<OpenSession::Change> OpenSession::change_of(const FilterChanges& changes) const {
  constexpr size_t kFewFilters = 16;
  const Session& session = *session_;
  // An earlier, unfinished save may write some of these changes.
  const bool was_saved = steps_.empty() && !session.is_unsaved &&
                         session.remakes == realm_.queues().remakes() &&
                         (session.record_hash != 0 || !realm_.queues().is_kept());
  // The record is written again when the changes have become as large as it is.
  if (!was_saved || session.subscriptions.size() <=
                        std::max(kFewFilters, session.stored_changes + changes.size()))
    return nullptr;
  auto change = std::make_unique<Change>();
  for (const auto& [filter, before] : changes) {
    const auto now = session.subscriptions.find(filter);
    const bool exists = now != session.subscriptions.end();
    if (exists ? before == *now : !before) continue;
    change->filters.push_back(filter);
    if (before) add_wishes(session, *before, change->removed);
    if (exists) add_wishes(session, *now, change->added);
  }
  return change;
}

// The subscriptions that the current step saves.
std::vector<const SessionSubscription*> OpenSession::affected() const {
  std::vector<const SessionSubscription*> subs;
  const SessionSubscriptions& all = session_->subscriptions;
  if (const Change* const change = steps_.front().change.get()) {
    for (const std::string& filter : change->filters)
      if (const auto sub = all.find(filter); sub != all.end()) subs.push_back(&*sub);
  } else {
    for (const SessionSubscription& sub : all) subs.push_back(&sub);
  }
  return subs;
}

void OpenSession::leave_groups(std::shared_ptr<LeftGroups> left,
                               std::function<void(const Saved&)> done) {
  std::unique_ptr<Change> change = left->has_shared ? nullptr : change_of(left->changes);
  // They stay until their messages are passed on. An earlier save would otherwise delete these, and so would a restart.
  session_->subscriptions.insert(left->subscriptions.begin(), left->subscriptions.end());
  steps_.push_back({false, std::move(done), std::move(change), std::move(left)});
  if (steps_.size() == 1) run_next();
}

void OpenSession::run_leave(const std::shared_ptr<LeftGroups>& left) {
  QueueFilters seats;
  for (const SessionSubscription& sub : left->subscriptions)
    for (QueueFilter& wish : queue_filters_of(sub.filter))
      if (!wish.group.empty()) seats.insert(std::move(wish));
  collect(seats, {});
  const auto then = [self = shared_from_this(), left] {
    for (const SessionSubscription& sub : left->subscriptions)
      self->session_->subscriptions.erase(sub);
    self->run_next();
  };
  pass_on_queue(realm_, reactor_, *session_, then, left);
}

void OpenSession::drop(std::function<void()> done) {
  steps_.push_back({true, [done = std::move(done)](const Saved&) {
                      if (done) done();
                    }});
  if (steps_.size() == 1) run_next();
}

void OpenSession::run_next() {
  saved_ = std::make_unique<Saved>();
  if (steps_.front().drops) return run_drop();
  if (steps_.front().left != nullptr) return run_leave(std::exchange(steps_.front().left, nullptr));
  constexpr int kPatienceS = 10;
  run_save(kPatienceS);
}

// Waits while $MQTT_msgs is missing: SessionMaintenance recreates the stream, so the subscription need not be refused.
void OpenSession::run_save(int patience_s) {
  if (patience_s > 0 && realm_.is_loaded() && !realm_.queues().lacks_streams() &&
      missing_stream(reactor_.broker(), realm_.account()) == kQueueStream)
    return api().in_a_second(
        [self = shared_from_this(), patience_s] { self->run_save(patience_s - 1); });
  const uint8_t remakes = realm_.queues().remakes();
  if (std::exchange(session_->remakes, remakes) != remakes) {
    if (session_->record_hash != 0) session_->record_hash = Session::kOutdated;
    steps_.front().change = nullptr;
  }
  for (const SessionSubscription* const sub : affected())
    if (sub->after_seq == SessionSubscription::kNotBegun)
      sub->after_seq = SessionSubscription::kBeginning;
  std::vector<std::string> names(session_->inherited().begin(), session_->inherited().end());
  if (!session_->consumer.empty()) names.push_back(session_->consumer);
  realm_.queues().look(
      api(), std::move(names),
      [self = shared_from_this()](const QueueStats& look) { self->set_queue(look); });
}

void OpenSession::set_queue(const QueueStats& look) {
  Session& session = *session_;
  const QueueState* const old = look.find(session.consumer);
  const bool was_named = !session.consumer.empty();
  std::unique_ptr<Change>& change = steps_.front().change;
  const bool wants_queue =
      change && session.collected.size() + change->added.size() > change->removed.size();
  // The record names the queue, so it is written whenever a queue begins or ends.
  if (wants_queue ? old == nullptr : was_named) change = nullptr;
  bool begins = false;
  for (const SessionSubscription* const sub : affected()) {
    begins |= sub->after_seq == SessionSubscription::kBeginning;
    // This also handles a recreated stream whose sequences have restarted.
    if (sub->after_seq > look.last_seq && sub->after_seq != SessionSubscription::kNotBegun)
      sub->after_seq = look.last_seq;
  }
  uint64_t start_seq = 0;
  if (old == nullptr) inherit(look, start_seq);
  update_places(session, look, old != nullptr ? done_seq_of(*old) : start_seq - 1);
  const auto wishes =
      std::make_shared<QueueFilters>(change ? QueueFilters() : begun_filters_of(session));
  const bool has_queue = change ? wants_queue : !wishes->empty();
  saved_->is_other_queue = was_named && (old == nullptr || !has_queue);
  const std::string name = !has_queue  ? std::string()
                           : was_named ? session.consumer
                                       : Queues::new_name(session.client_id);
  session.lacks_queue = old == nullptr && session.inherited().empty();
  const auto then = [self = shared_from_this(), name, begins, wishes](const Result<void>& result) {
    if (!result.ok() && !name.empty()) {
      self->saved_->queue_result = result;
      return self->finish_step();
    }
    self->session_->consumer = name;
    self->session_->lacks_queue = false;
    if (const Change* const part = self->steps_.front().change.get())
      self->collect(part->removed, part->added);
    else if (*wishes != self->session_->collected)
      self->collect(QueueFilters(self->session_->collected), *wishes);
    for (const QueueFilter& wish : *wishes)
      self->realm_.upkeep().seats().set_has_queue(wish, self->session_->client_id, true);
    if (!begins) return self->write_record();
    // A message that just missed the queue has to reach the device live, before the device relies on the queue.
    self->api().after_publishes([self] { self->write_record(); });
  };
  Queues& queues = realm_.queues();
  if (!has_queue) return old == nullptr ? then({}) : queues.drop(api(), old->name, then);
  const std::string& id = session.client_id;
  if (change && queues.change(api(), *old, queue_patterns(id, change->removed),
                              queue_patterns(id, change->added), then))
    return;
  // Startup has to save each session with a narrowed queue. So a session of ordinary size stores
  // its filter list again whenever it writes its record.
  queues.set(api(), name, old, start_seq,
             queue_patterns(id, change ? queue_filters_of(session) : *wishes),
             change != nullptr || session.subscriptions.size() > kListedFiltersMost, then);
}

// Replaces nats-server's consumers with one queue. Each subscription resumes at the position of its
// former consumers.
void OpenSession::inherit(const QueueStats& look, uint64_t& start_seq) {
  if (session_->inherited().empty()) return;
  for (const SessionSubscription& sub : session_->subscriptions) {
    uint64_t done_seq = look.last_seq;
    for (const QueueFilter& wish : queue_filters_of(sub.filter))
      for (const QueueState& theirs : look.queues)
        if (std::ranges::find(theirs.patterns, wish.pattern) != theirs.patterns.end())
          done_seq = std::min(done_seq, done_seq_of(theirs));
    sub.after_seq = done_seq;
    start_seq = start_seq == 0 ? done_seq + 1 : std::min(start_seq, done_seq + 1);
  }
}

void OpenSession::collect(const QueueFilters& removed, const QueueFilters& added) {
  realm_.upkeep().collect(*session_, removed, added,
                          has_ended_ || holder_.cid == 0 ? nullptr : &holder_);
  QueueFilters& collected = session_->collected;
  for (const QueueFilter& wish : removed)
    if (const auto found = collected.find(wish); found != collected.end()) collected.erase(found);
  collected.insert(added.begin(), added.end());
}

void OpenSession::write_record() {
  if (!realm_.queues().is_kept()) return finish_step();
  if (steps_.front().change != nullptr) return write_change();
  const uint64_t hash = hash_of_record(*session_);
  if (hash == session_->record_hash && session_->stored_changes == 0) return finish_step();
  realm_.records().save_session(
      api(), *session_, [self = shared_from_this(), hash](const Result<void>& result) {
        self->saved_->record_result = result;
        if (!result.ok()) return self->finish_step();
        self->session_->record_hash = hash;
        if (Unfinished* const rest = self->session_->unfinished.get())
          for (const std::string& theirs : std::exchange(rest->inherited, {}))
            self->realm_.queues().drop(self->api(), theirs, nullptr);
        self->drop_changes();
      });
}

void OpenSession::write_change() {
  const std::vector<std::string>& filters = steps_.front().change->filters;
  if (filters.empty()) return finish_step();
  session_->stored_changes += static_cast<uint32_t>(filters.size());
  realm_.records().save_change(
      api(), *session_, filters, [self = shared_from_this()](const Result<void>& result) {
        // A whole save updates the consumer. That fails on a failing disk, and refuses the SUBSCRIBE; a full store allows it.
        if (!result.ok() && self->session_->subscriptions.size() <= kListedFiltersMost) {
          self->steps_.front().change = nullptr;
          return self->run_save(0);
        }
        self->saved_->record_result = result;
        self->finish_step();
      });
}

// Wait for the purge, because it would also delete a later change. If it fails, the old changes are
// harmless, because they precede the record.
void OpenSession::drop_changes() {
  if (session_->stored_changes == 0) return finish_step();
  Records::drop_changes(api(), proto::short_hash(session_->client_id),
                        [self = shared_from_this()](const Result<void>&) {
                          self->session_->stored_changes = 0;
                          self->finish_step();
                        });
}

void OpenSession::finish_step() {
  const std::unique_ptr<Saved> saved = std::move(saved_);
  session_->is_unsaved = !saved->queue_result.ok() || !saved->record_result.ok();
  // Each SUBSCRIBE adds a step, so the last step has saved them all.
  if (!session_->is_unsaved && steps_.size() == 1)
    for (const SessionSubscription* const sub : affected()) sub->confirm();
  realm_.sessions().confirm(session_->client_id, session_->remakes);
  if (steps_.front().change == nullptr)
    realm_.sessions().set_weight(session_->client_id, weight_of(*session_));
  const auto done = std::move(steps_.front().done);
  steps_.erase(steps_.begin());
  if (steps_.empty())
    steps_ = std::vector<Step>();  // frees its memory
  else
    run_next();
  if (done) done(*saved);
  give_back();
}

// Delete the record first: after a crash, startup deletes any queue that no record refers to.
void OpenSession::run_drop() {
  drop_waits_ = writes_ > 0;
  if (drop_waits_) return;
  const bool had_seats = std::ranges::any_of(
      session_->collected, [](const QueueFilter& wish) { return !wish.group.empty(); });
  collect(QueueFilters(session_->collected), {});
  const auto is_share = [](const DueMessage& due) { return due.group != nullptr; };
  if (had_seats ||
      (session_->unfinished && std::ranges::any_of(session_->unfinished->due, is_share)))
    return pass_on_queue(realm_, reactor_, *session_,
                         [self = shared_from_this()] { self->run_drop(); });
  realm_.records().drop_session(api(), *session_, [self = shared_from_this()](const Result<void>&) {
    Session over = std::exchange(*self->session_, {});
    self->session_->client_id = std::move(over.client_id);
    for (const std::string& name : over.inherited())
      self->realm_.queues().drop(self->api(), name, nullptr);
    if (!over.consumer.empty()) self->realm_.queues().drop(self->api(), over.consumer, nullptr);
    self->finish_step();
  });
}

void OpenSession::end_write() {
  if (--writes_ > 0 || !has_ended_) return;
  reactor_.mailbox().post([self = shared_from_this(), owner = realm_.shared_from_this()] {
    if (self->drop_waits_) return self->run_drop();
    self->give_back();
  });
}

void OpenSession::end() {
  has_ended_ = true;
  Session& session = *session_;
  realm_.upkeep().seats().be_present(session, nullptr);
  if (session.expiry_s == 0) return drop(nullptr);
  // An UNSUBSCRIBE has moved these messages out of the queue.
  if (Unfinished* const rest = session.unfinished.get())
    std::erase_if(rest->unanswered, [rest](const InflightMessage& flight) {
      return std::ranges::count(rest->due, flight.packet_id, &DueMessage::packet_id) > 0;
    });
  bool is_lowered = false;
  for (const SessionSubscription& sub : session.subscriptions)
    if (sub.by_queue && sub.qos == 0) sub.by_queue = false, is_lowered = true;
  if (holder_.cid != 0 && realm_.queues().is_kept()) write_last_state();
  if (is_lowered || session.stored_changes > 0 ||
      (realm_.queues().is_kept() && hash_of_record(session) != session.record_hash))
    return save(nullptr);
  // Release the session asynchronously, because the device may be closing in the middle of its own
  // work.
  begin_write();
  end_write();
}

// Writes at once what only this connection knows. save() would wait for earlier steps and query the queue, and a stopping
// server answers neither.
void OpenSession::write_last_state() {
  const std::span<const Release> releases = session_->releases();
  if (std::ranges::any_of(releases, &Release::is_completed)) {
    begin_write();
    realm_.records().save_releases(
        api(), session_->client_id, {releases.begin(), releases.end()},
        [self = shared_from_this()](const Result<void>&) { self->end_write(); });
  }
  if (session_->will() == nullptr) return;
  begin_write();
  realm_.records().save_session(
      api(), *session_,
      [self = shared_from_this(), hash = hash_of_record(*session_)](const Result<void>& result) {
        if (result.ok()) self->session_->record_hash = hash;
        self->end_write();
      });
}

void OpenSession::give_back() {
  if (!has_ended_ || session_ == nullptr || !steps_.empty() || writes_ > 0) return;
  // PermissionUpdates skips the sessions that have a holder.
  if (follow_settings(*session_, reactor_.settings(), realm_.account().name)) {
    realm_.upkeep().seats().be_present(*session_, nullptr);
    return realm_.permission_updates().save(*this);
  }
  std::shared_ptr<Session> session = std::move(session_);
  if (Unfinished* const rest = session->unfinished.get()) {
    // The client has no PUBREC for these, and sends them again.
    std::erase_if(rest->received, [](const auto& each) { return !each.second.has_pubrec(); });
    for (auto& [packet_id, publish] : rest->received) {
      publish.answers_due = 0;
      publish.held = own_copy(publish.held.message);
    }
    for (Release& release : rest->releases) release.is_settling = release.is_settled;
  }
  const std::string client_id = session->client_id;
  if (session->expiry_s == 0) session = nullptr;
  // The next holder may be on another reactor, so this connection's acknowledgements must reach the
  // queue first.
  reactor_.mailbox().publish();
  realm_.sessions().release(client_id, holder_, std::move(session), reactor_.now_ns());
}

}  // namespace pipit::mqtt
