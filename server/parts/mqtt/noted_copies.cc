#include "server/parts/mqtt/noted_copies.h"

#include <algorithm>
#include <string>

#include "protocol/jetstream/api_errors.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/buffers/budget/limit_sizes.h"
#include "server/parts/mqtt/message_headers.h"
#include "server/parts/mqtt/service.h"
#include "server/parts/mqtt/session_copier.h"
#include "server/parts/mqtt/stream_copy.h"
#include "server/parts/mqtt/stream_queries.h"
#include "transport/loop.h"

namespace pipit::mqtt {
namespace {

// A stream rejects messages if too many wait for the disk.
constexpr size_t kCopiesAtOnce = 1024;
constexpr size_t kBytesOfCopy = 2 * sizeof(StoredPublish);

int64_t batch_bytes_max(const Broker& broker) {
  return static_cast<int64_t>(sizes::kMqttUnstored.within(broker.memory.limit(), 16 << 20) / 4);
}

size_t memory_of_owed(const js::OwedMessage& message) {
  return kBytesOfCopy + message.headers.size() + message.payload.size();
}

}  // namespace

struct NotedCopies::Batch {
  struct Range {
    js::CopyBacklogRef backlog;
    uint64_t after = 0, through = 0;
  };
  struct Copy {
    const js::OwedMessage* message = nullptr;
    Share share;
    bool is_done = false;
  };

  std::vector<Range> ranges;
  js::OwedBatch owed;
  std::vector<Copy> copies;
  bool may_have_copies = false;  // the queues have yet to be searched for their ids
  size_t storing = 0, window = kCopiesAtOnce;
  std::string read_fault, fault;  // errors that a retry may overcome
  bool is_stalled = false;        // a fault has another cause than a busy store
};

struct NotedCopies::Removal {
  std::vector<Position> notes;  // in the end, those that could not be removed
  bool ends_upgrade = false, is_last = false;
  bool has_awaited_retry = false;
};

NotedCopies::NotedCopies(SessionCopier& copier, Reactor& reactor, MqttAccount& realm)
    : copier_(copier),
      reactor_(reactor),
      realm_(realm),
      batch_bytes_(reactor.broker().memory, MemoryKind::mqtt, 1024) {
  set_copying(true);
}

void NotedCopies::set_copying(bool is_copying) {
  ledger().is_copying = is_copying && !is_stopping_;
  ledger().wake_followers();
}

js::CopyLedger& NotedCopies::ledger() const { return realm_.publish_results().ledger; }

NotedCopies::Done NotedCopies::guarded(Done task) const {
  return [home = &reactor_, copier = copier_.origin(), task = std::move(task)] {
    if (const Endpoint* const found = home->find(copier); found != nullptr && !found->closing())
      task();
  };
}

void NotedCopies::take_announced() {
  for (const js::CopyBacklogRef& backlog : ledger().take()) {
    unread_.insert(backlog);
    unremoved_.insert(backlog);
  }
}

void NotedCopies::list_due() {
  take_announced();
  for (auto& [backlog, through] : due_)
    if (unread_.erase(backlog) > 0) through = backlog->last_due;
  for (const js::CopyBacklogRef& backlog : std::exchange(unread_, {}))
    if (const uint64_t last = backlog->last_due; last > backlog->last_done)
      due_.emplace_back(backlog, last);
}

void NotedCopies::catch_up(const std::optional<OldProgress>& old, Done done) {
  // After this round, the copier receives each message that a stream notes as routed.
  reactor_.visit_all(
      [](Reactor&) {}, guarded([this, old, done = std::move(done)] {
        ledger().assumes_interest = false;
        const int64_t subscribed_ns = ledger().last_subscribed_ns;
        last_loaded_ns_ = subscribed_ns > net::Loop::unix_ns() ? subscribed_ns : 0;
        old_progress_ns_ = old ? old->stored_ns : 0;
        if (old)
          for (const auto& backlog : backlogs_after(*old, reactor_.broker(), realm_.account()))
            due_.emplace_back(backlog, backlog->last_due.load());
        list_due();
        is_catching_up_ = true;
        on_caught_up_ = done;
        advance();
      }));
}

void NotedCopies::end_catch_up() {
  if (on_caught_up_) std::exchange(on_caught_up_, nullptr)();
}

void NotedCopies::advance() {
  if (!batch_.expired()) return;
  if (is_stopping_) return remove_notes();
  if (ledger().assumes_interest) return end_catch_up();  // JetStream has reopened the account
  std::erase_if(due_, [](const Position& each) {
    return each.first->is_closed || each.first->last_done >= each.second;
  });
  if (due_.empty() && std::exchange(is_catching_up_, false)) {
    remove_notes();
    end_catch_up();
  }
  if (!on_caught_up_) list_due();
  // The stream whose read has failed may have been deleted since.
  if (due_.empty()) {
    report_delay({});
    return set_copying(true);
  }

  const auto batch = std::make_shared<Batch>();
  batch_ = batch;
  const int64_t bytes = batch_bytes_max(reactor_.broker());
  batch->owed = {std::min(kCopiesAtOnce, static_cast<size_t>(bytes) / kBytesOfCopy + 1), bytes,
                 old_progress_ns_};
  for (const auto& [backlog, through] : due_)
    batch->ranges.push_back({backlog, backlog->last_done, through});
  const auto read = [batch] {
    for (Batch::Range& range : batch->ranges) {
      if (batch->owed.is_full()) return;
      const Result<void> result = range.backlog->read(range.after, range.through, batch->owed);
      if (!result.ok()) batch->read_fault = result.error().text;
    }
  };
  if (!read_on_worker(reactor_.broker(), realm_.account(), read,
                      guarded([this, batch] { address(batch); })))
    end_catch_up();
}

void NotedCopies::address(const std::shared_ptr<Batch>& batch) {
  size_t bytes = 0;
  for (js::OwedMessage& message : batch->owed.messages) {
    bytes += memory_of_owed(message);
    // The stored subscriptions are older than this note, even if the clock was set back.
    if (message.reason == js::CopyReason::assumed)
      message.noted_ns = std::max(message.noted_ns, last_loaded_ns_);
    std::vector<Share> shares;
    if (!message.subject.empty())
      shares = copier_.targets(message.subject, message.noted_ns);
    else if (realm_.publish_results().may_have_interest())
      shares.emplace_back();
    // A deleted message counts once, however many sessions may have wanted it.
    if (message.is_deleted && !shares.empty()) shares = {Share()};
    for (Share& share : shares) {
      if (message.skips_groups && !share.hash.empty()) continue;
      batch->copies.push_back({&message, std::move(share)});
      batch->may_have_copies |= message.may_be_queued;
    }
  }
  batch_bytes_.set(2 * bytes);  // the messages and their copies
  store(batch);
}

// The duplicate window of the queues is not enough, because the server may have been down for longer.
void NotedCopies::skip_queued(const std::shared_ptr<Batch>& batch) {
  const auto look = [batch, groups = realm_.upkeep().seats().groups()](const HasQueuedId& has_id) {
    for (Batch::Copy& copy : batch->copies) {
      const js::OwedMessage& message = *copy.message;
      const auto has_copy = [&](const std::string& group) {
        return has_id(message.headers, id_of_stream_copy(message.original, group), 0);
      };
      copy.is_done = has_copy(copy.share.group) ||
                     (message.is_deleted && std::ranges::any_of(groups, has_copy));
    }
  };
  look_at_queued_ids(reactor_.broker(), realm_.account(), look,
                     [batch, then = guarded([this, batch] { finish(batch); })](const auto& fault) {
                       batch->fault = fault;
                       batch->may_have_copies = batch->is_stalled = !fault.empty();
                       then();
                     });
}

void NotedCopies::store(const std::shared_ptr<Batch>& batch) {
  batch->fault.clear();
  batch->is_stalled = false;
  if (batch->may_have_copies) return skip_queued(batch);
  const Done count_down = [batch, home = &reactor_,
                           then = guarded([this, batch] { finish(batch); })] {
    if (--batch->storing == 0) home->mailbox().post(then);
  };
  batch->storing = 1;
  const int64_t now_ns = net::Loop::unix_ns();
  int64_t bytes_left = 2 * batch_bytes_max(reactor_.broker());
  for (Batch::Copy& copy : batch->copies) {
    if (batch->storing > batch->window || bytes_left <= 0) break;
    const js::OwedMessage& message = *copy.message;
    const bool has_expired = message.original.has_expired(now_ns);
    if (message.is_deleted && !has_expired)
      count_dropped_copies(reactor_.broker(), realm_.account(), message.original.stream,
                           js::DroppedCopies::Cause::deleted, 1);
    copy.is_done = has_expired || message.is_deleted;
    if (copy.is_done) continue;
    bytes_left -= static_cast<int64_t>(memory_of_owed(message));
    const uint8_t qos = message.keeps_qos && qos_in(message.headers) == 2 ? 2 : 1;
    const auto publish = make_stream_copy(message.subject, message.headers, message.payload,
                                          message.original, message.noted_ns, copy.share, qos);
    publish->done = [batch, &copy, count_down, &broker = reactor_.broker(),
                     &account = realm_.account()](const Result<void>& result) {
      copy.is_done = result.ok() || !is_retriable(result);
      if (!copy.is_done) {
        batch->fault = result.error().text;
        batch->is_stalled |= js::JsErr{result.error().api_error} != js::JsErr::too_many_requests;
      } else if (!result.ok()) {
        count_dropped_copies(broker, account, copy.message->original.stream,
                             js::DroppedCopies::Cause::not_stored, 1, result.error().text);
      }
      count_down();
    };
    ++batch->storing;
    realm_.records().store(realm_.api(reactor_), publish);
  }
  reactor_.mailbox().publish();
  count_down();
}

void NotedCopies::finish(const std::shared_ptr<Batch>& batch) {
  log_dropped_copies(reactor_.broker());
  std::erase_if(batch->copies, [](const Batch::Copy& copy) { return copy.is_done; });
  // A retry begins with one copy, so that smaller ones do not overtake it in a full store.
  batch->window = batch->fault.empty() ? std::min(2 * batch->window, kCopiesAtOnce) : 1;
  if (!batch->fault.empty()) {
    failed_ = batch;
    set_copying(!batch->is_stalled);
    report_delay(batch->fault);
    end_catch_up();  // nobody makes room before clients are served
    if (is_stopping_) remove_notes();
    return;
  }
  if (!batch->copies.empty()) {
    set_copying(batch->read_fault.empty());
    return store(batch);
  }
  bool has_advanced = false;
  for (const Batch::Range& range : batch->ranges) {
    if (range.after <= range.backlog->last_done) continue;
    range.backlog->done_seq = range.backlog->read_seq;
    range.backlog->last_done = range.after;
    unremoved_.insert(range.backlog);
    has_advanced = true;
  }
  batch_.reset();
  batch_bytes_.set(0);
  set_copying(batch->read_fault.empty());
  report_delay(batch->read_fault);
  // Streams take turns, so that one long backlog does not delay the others.
  if (!is_catching_up_ && !due_.empty()) std::rotate(due_.begin(), due_.begin() + 1, due_.end());
  if (has_advanced || is_stopping_ || batch->read_fault.empty()) return advance();
  end_catch_up();
}

void NotedCopies::report_delay(const std::string& why) {
  if (std::exchange(is_delayed_, !why.empty()) || is_delayed_)
    reactor_.broker().incidents.set_failure(
        "Messages for MQTT sessions of account " + realm_.account().name + " are delayed", why);
}

void NotedCopies::tend() {
  log_dropped_copies(reactor_.broker());
  if (is_stopping_) {
    // Failed copies get one more attempt, because no start can complete those of unstored messages.
    if (const auto removal = removal_.lock(); removal != nullptr &&
                                              realm_.records().is_retrying() &&
                                              std::exchange(removal->has_awaited_retry, true))
      return end_stop();
    return remove_notes();
  }
  // A restore of $MQTT_sess, or a quick return of JetStream, leaves the sessions loaded.
  if (realm_.is_loaded()) ledger().assumes_interest = false;
  if (failed_ != nullptr) store(std::exchange(failed_, nullptr));
  advance();
  remove_notes();
}

void NotedCopies::remove_notes() {
  const bool is_storing = !batch_.expired() && failed_ == nullptr;
  if (!removal_.expired() || (is_stopping_ && (is_storing || !on_stopped_))) return;
  take_announced();
  const auto removal = std::make_shared<Removal>();
  removal->is_last = is_stopping_;
  removal->ends_upgrade = old_progress_ns_ != 0 && !is_catching_up_;
  for (const js::CopyBacklogRef& backlog : std::exchange(unremoved_, {})) {
    const uint64_t settled = backlog->last_settled;
    const uint64_t last =
        backlog->last_done >= backlog->last_due ? settled : backlog->last_done.load();
    if (last != 0 && !backlog->is_closed) removal->notes.emplace_back(backlog, last);
  }
  if (removal->notes.empty() && !removal->ends_upgrade && !removal->is_last) return;
  removal_ = removal;
  const Done remove = guarded([this, removal] {
    const auto work = [removal] {
      std::erase_if(removal->notes,
                    [](const Position& each) { return each.first->remove(each.second).ok(); });
    };
    if (!read_on_worker(reactor_.broker(), realm_.account(), work,
                        guarded([this, removal] { finish_removal(removal); })))
      end_stop();
  });
  // After this round, the copier has received the messages of all routed notes.
  reactor_.visit_all([](Reactor&) {}, guarded([this, remove] { copier_.after_copies(remove); }));
}

void NotedCopies::finish_removal(const std::shared_ptr<Removal>& removal) {
  // Only the old record marks notes as stale, so it is deleted after them. If it stayed, a downgrade would replay history.
  if (std::exchange(removal->ends_upgrade, false) && removal->notes.empty()) {
    const Done again = guarded([this, removal] { finish_removal(removal); });
    return realm_.api(reactor_).call(
        js::api::purge_stream(kSessionStream, kOldProgressSubject),
        [again, deleted = guarded([this] { old_progress_ns_ = 0; })](const Result<void>& result) {
          if (result.ok()) deleted();
          again();
        });
  }
  for (const Position& each : removal->notes) unremoved_.insert(each.first);
  removal_.reset();
  if (removal->is_last) return end_stop();
  if (is_stopping_) remove_notes();
}

void NotedCopies::stop(Done done) {
  is_stopping_ = true;
  set_copying(false);
  on_stopped_ = std::move(done);
  remove_notes();
}

void NotedCopies::end_stop() {
  if (on_stopped_) std::exchange(on_stopped_, nullptr)();
}

void NotedCopies::close() {
  set_copying(false);
  log_dropped_copies(reactor_.broker(), /*is_final=*/true);
  report_delay({});
  on_caught_up_ = nullptr;
  end_stop();
}

}  // namespace pipit::mqtt
